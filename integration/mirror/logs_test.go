//go:build mirror

package mirror

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/log/batch"
)

// partitionLog is what a consumer can fetch from a partition.
type partitionLog struct {
	start, end int64
	batches    []storedBatch
	committed  []record // as a read_committed consumer gets them
}

type storedBatch struct {
	batch.Header
	data []byte // with leader epoch 0
}

type record struct {
	offset     int64
	key, value string
}

// read returns each partition of a topic up to its high watermark.
func (e endpoint) read(topic string) []partitionLog {
	e.t.Helper()
	return e.readTo(topic, e.ends(topic))
}

// readTo returns each partition of a topic up to an offset. It waits for open transactions to end.
func (e endpoint) readTo(topic string, ends []int64) (logs []partitionLog) {
	e.t.Helper()
	for p, start := range e.starts(topic) {
		l := partitionLog{start: start, end: ends[p]}
		for next := start; next < l.end; {
			await(e.t, func() error {
				fetched, err := e.fetch(topic, int32(p), next)
				if err == nil {
					next, err = l.add(fetched, next)
				}
				return unless(err == nil, "fetch %s-%d at %d from %s: %v", topic, p, next, e.brokers(), err)
			})
		}
		logs = append(logs, l)
	}
	return logs
}

func (e endpoint) fetch(topic string, partition int32, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	detail := e.describe(topic, partition)
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition, offset, 16<<20
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = 1 // all batches, with the list of aborted transactions
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: detail.ID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	resp, err := req.RequestWith(patient(e.t), e.client.Broker(int(detail.Partitions[partition].Leader)))
	if err != nil {
		return nil, err
	}
	fetched := &resp.Topics[0].Partitions[0]
	return fetched, kerr.ErrorForCode(fetched.ErrorCode)
}

// add takes the response to a fetch at an offset, checks its CRCs, and returns the next offset.
func (l *partitionLog) add(fetched *kmsg.FetchResponseTopicPartition, offset int64) (int64, error) {
	opts := kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted()}
	decoded, next := kgo.ProcessFetchPartition(opts, fetched, kgo.DefaultDecompressor(), nil)
	if err := cmp.Or(decoded.Err, unless(next > offset, "no batch below %d", l.end)); err != nil {
		return offset, err
	}
	for _, r := range decoded.Records {
		if r.Offset < l.end {
			l.committed = append(l.committed, record{r.Offset, string(r.Key), string(r.Value)})
		}
	}
	for rest := fetched.RecordBatches; len(rest) >= batch.HeaderSize; {
		var h batch.Header
		if err := batch.ParseHeader(rest, &h); err != nil {
			return offset, err
		}
		if h.Size() > len(rest) || int64(h.BaseOffset) >= l.end {
			break
		}
		batch.Place(rest, h.BaseOffset, 0)
		l.batches, rest = append(l.batches, storedBatch{h, rest[:h.Size()]}), rest[h.Size():]
	}
	return next, nil
}

// differences compares a partition with its copy.
func differences(want, got partitionLog) error {
	for i := range min(len(want.batches), len(got.batches)) {
		if !bytes.Equal(want.batches[i].data, got.batches[i].data) {
			return fmt.Errorf("batch %+v, want %+v", got.batches[i].Header, want.batches[i].Header)
		}
	}
	return errors.Join(
		unless(got.start == want.start, "log start offset %d, want %d", got.start, want.start),
		unless(got.end == want.end, "end offset %d, want %d", got.end, want.end),
		unless(len(got.batches) == len(want.batches), "%d batches, want %d", len(got.batches), len(want.batches)),
		unless(slices.Equal(got.committed, want.committed), "the %d committed records are not the source's %d",
			len(got.committed), len(want.committed)),
	)
}

func expectSame(t *testing.T, topic string, want, got []partitionLog) {
	t.Helper()
	need(t, unless(len(got) == len(want), "%s has %d partitions, want %d", topic, len(got), len(want)))
	batches := 0
	for p := range want {
		if err := differences(want[p], got[p]); err != nil {
			t.Errorf("%s-%d: %v", topic, p, err)
		}
		batches += len(want[p].batches)
	}
	t.Logf("%s: compared %d batches", topic, batches)
}

// expectPromotedCopy checks that a topic had exactly the source's batches when it was promoted.
func (c *cluster) expectPromotedCopy(from endpoint, topic string) {
	c.t.Helper()
	expectSame(c.t, topic, from.read(topic), c.readTo(topic, copiedEnds(c.awaitState(topic, state.Promoted))))
}

func copiedEnds(promoted api.Topic) (ends []int64) {
	for _, end := range promoted.Ends {
		ends = append(ends, int64(end.Offset))
	}
	return ends
}
