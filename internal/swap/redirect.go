package swap

// This file writes the batches with acks=0 that a swap would make a topic refuse. Their producer would not learn of the
// refusal. See "Repartition" in DESIGN.md.

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/internal/feature"
	"ottla/internal/ingest"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	// redirectTime is how long a batch holds up its connection. A repartition has finished or is cancelled by then.
	redirectTime = swapTime + 15*time.Second
	// leaderAttempts is how often it looks for a leader while no swap holds the topic, with pollTime between two.
	leaderAttempts = 20
	// redirectBytes bounds the decompressed records of a batch. The clients' defaults keep them below 1 MiB.
	redirectBytes = 8 << 20
)

// redirector implements handlers.Redirector.
type redirector struct {
	*feature.Host
	producer feature.Producer
}

// addressed is a batch with the partition that it is meant for.
type addressed struct {
	partition int32
	batch     []byte
}

// Takes reports whether a refusal may be due to a swap of the name.
func (r redirector) Takes(name string, refusal error) bool {
	if !isMisdirected(refusal) {
		return false
	}
	img := r.Image()
	if _, swap := img.SwapFor(name); swap != nil {
		return true
	}
	t := img.Topic(name)
	return t != nil && ingest.ActiveKeyCheck(img, t) != nil
}

// isMisdirected reports whether nothing was stored, because a batch came to the wrong place or at the wrong time.
func isMisdirected(err error) bool {
	return errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID) ||
		errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.LeaderNotAvailable) ||
		ingest.IsMisplacedKey(err)
}

// Redirect writes each record where a producer with current metadata would. It repeats no write that may have
// succeeded.
func (r redirector) Redirect(ctx context.Context, to protocol.TopicPartition, whole []byte) error {
	ctx, cancel := context.WithTimeout(ctx, redirectTime)
	defer cancel()
	unsent, failures := []addressed{{to.Partition, whole}}, 0
	for {
		img := r.Image()
		switch t := img.Topic(to.Topic); {
		case t == nil:
			failures++
		case img.Unfinished(t.ID) || time.Now().UnixMilli() < img.HeldUntilMs(t):
			failures = 0
		default:
			var err error
			if unsent, err = r.attempt(ctx, img, t, unsent); err != nil || len(unsent) == 0 {
				return err
			}
			failures++
		}
		if failures == leaderAttempts || !retry.Sleep(ctx, pollTime) {
			return protocol.Errorf(kerr.LeaderNotAvailable, "no leader has taken the batch in time")
		}
	}
}

// attempt returns the batches that are to be tried again.
func (r redirector) attempt(
	ctx context.Context, img *image.Image, t *image.Topic, unsent []addressed,
) (again []addressed, _ error) {
	placed, err := placeRecords(img, t, unsent)
	if err != nil {
		return nil, err
	}
	errs := make([]error, len(placed))
	async.Each(placed, func(i int, b addressed) {
		errs[i] = r.producer.Produce(ctx, protocol.TopicPartition{Topic: t.Name, Partition: b.partition}, b.batch)
	})
	for i, err := range errs {
		if isMisdirected(err) {
			again, errs[i] = append(again, placed[i]), nil
		}
	}
	return again, cmp.Or(errs...)
}

// placeRecords returns one batch for each partition of t that gets records. Those of one key keep their order.
func placeRecords(img *image.Image, t *image.Topic, batches []addressed) (placed []addressed, _ error) {
	check, builders := ingest.ActiveKeyCheck(img, t), map[int32]*batch.Builder{}
	for _, from := range batches {
		var h batch.Header
		if err := batch.ParseHeader(from.batch, &h); err != nil {
			return nil, err
		}
		err := batch.Visit(from.batch, redirectBytes, func(r *batch.Record) bool {
			to := from.partition % int32(len(t.Partitions))
			if check != nil && check.Partitioner.Places(r.Key) {
				to = check.Partitioner.Partition(r.Key, len(t.Partitions))
			}
			if builders[to] == nil {
				builders[to] = batch.NewBuilder()
				builders[to].Codec = h.Attributes.Codec()
			}
			builders[to].AddRecord(r)
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	for _, to := range slices.Sorted(maps.Keys(builders)) {
		placed = append(placed, addressed{to, builders[to].Build(nil)})
	}
	return placed, nil
}
