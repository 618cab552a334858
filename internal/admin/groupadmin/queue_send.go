package groupadmin

// This file sends each dead letter once. A partition of the dead-letter topic has at most one claim, which its leader
// stores: some letters, their destination and a number (sharestatus.Claim).
//
//  1. A run asks for a claim. If there is one already, the run gets that, and completes it first.
//  2. It sends the claim's letters, in one batch for each partition. The number decides the producer id and epoch,
//     so a partition takes only the first such batch, whichever runs send it, and however late.
//  3. It marks the letters, which ends the claim.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/sharestatus"
)

// produceTimeout is how long a batch is repeated while its partition has no leader that answers.
const produceTimeout = 2 * time.Minute

// maxClaimAge is less than the 8 days for which a partition remembers a redrive's batch by default.
const maxClaimAge = 7 * 24 * time.Hour

// route is where some letters go.
type route struct {
	topic        string
	queue        string // that the records name
	onlyForQueue bool
}

func (via route) checksum() uint32 { return crc32.ChecksumIEEE(fmt.Append(nil, via)) }

// outgoing is the record for the letter at an offset.
type outgoing struct {
	letter    int64
	record    *kgo.Record
	isForeign bool // it goes to another topic than its own
}

// deliver returns when each of the letters has been sent, by this run or another.
func (r *redrive) deliver(ctx context.Context, span *letterSpan, via route, letters []outgoing) error {
	leaders, err := retrying(ctx, func() ([]partitionLeader, error) { return topicLeaders(ctx, r.cl, via.topic) })
	if len(leaders) == 0 {
		return cmp.Or(err, fmt.Errorf("cannot produce to topic %s: %w", via.topic, errNoPartition))
	}
	wanted := sharestatus.Claim{Route: via.checksum(), Partitions: int32(len(leaders)), Run: r.run}
	for _, l := range letters {
		wanted.Letters = append(wanted.Letters, l.letter)
	}
	for {
		status, err := span.change(ctx, r.cl, sharestatus.Query{Claim: &wanted})
		if err != nil {
			return err
		}
		if status.Lane == 0 { // an earlier release has no claims
			status.Lane, status.Claim = rand.Uint32(), &wanted
		}
		claim := status.Claim
		switch {
		case claim == nil:
			return nil
		case claim.Run == r.run:
			isGone := func(l outgoing) bool { return !slices.Contains(claim.Letters, l.letter) }
			return r.complete(ctx, span, status, via, slices.DeleteFunc(letters, isGone))
		}
		if err := r.completeForAnother(ctx, span, status); err != nil {
			return err
		}
	}
}

// completeForAnother completes the claim of an interrupted or concurrent run, if that sends to a topic to which this
// one might.
func (r *redrive) completeForAnother(ctx context.Context, span *letterSpan, status sharestatus.Partition) error {
	if status.Claim.AgeMs > maxClaimAge.Milliseconds() {
		return fmt.Errorf("a redrive was interrupted over a week ago, and may have sent %d dead letters from offset %d "+
			"of %s on; discard them, or reset share group %s to that offset to send them all the same",
			len(status.Claim.Letters), status.Claim.Letters[0], span.name(), span.group())
	}
	topics := []string{r.To}
	if r.ToQueue == "" {
		topics = append(topics, r.queue.Topics...)
	}
	var routes []route
	for _, topic := range topics {
		routes = append(routes, route{topic, r.queue.Name, true}, route{topic, r.queue.Name, false},
			route{topic, r.addressee(), false})
	}
	at := slices.IndexFunc(routes, func(via route) bool { return via.checksum() == status.Claim.Route })
	if at < 0 {
		return fmt.Errorf("another redrive or move task is sending the dead letters at offset %d of %s to another "+
			"topic; if it was interrupted, run it again with the same destination, or discard those letters",
			status.Claim.Letters[0], span.name())
	}
	var letters []outgoing
	reader := newLogReader(r.cl)
	for _, offset := range status.Claim.Letters {
		stored, err := reader.record(ctx, r.queue.DeadLetterTopic, span.partition, offset)
		var out outgoing
		if stored != nil {
			if l, ok := parseDeadLetter(stored, r.queue.Name); ok {
				out, err = r.restore(ctx, l, routes[at])
			}
		}
		if err != nil {
			return err
		} else if out.record != nil {
			letters = append(letters, out)
		}
	}
	return r.complete(ctx, span, status, routes[at], letters)
}

// complete takes the last two steps. letters are those of the claim whose records still exist.
func (r *redrive) complete(
	ctx context.Context, span *letterSpan, status sharestatus.Partition, via route, letters []outgoing,
) error {
	claim := status.Claim
	byPartition, byKey := map[int32][]outgoing{}, kgo.StickyKeyPartitioner(nil).ForTopic(via.topic)
	for _, l := range letters {
		partition := l.record.Partition % claim.Partitions
		if l.record.Key != nil && (l.isForeign || partition != l.record.Partition) {
			partition = int32(byKey.Partition(l.record, int(claim.Partitions)))
		}
		byPartition[partition] = append(byPartition[partition], l)
	}
	partitions := slices.Sorted(maps.Keys(byPartition))
	errs, refused := make([]error, len(partitions)), make([]bool, len(partitions))
	var all sync.WaitGroup
	for i, partition := range partitions {
		b := batch.NewBuilder()
		b.ProducerID = protocol.RedriveProducer(via.queue, status.Lane+uint32(claim.Number>>15), via.onlyForQueue)
		b.ProducerEpoch, b.BaseSequence = protocol.ProducerEpoch(claim.Number&math.MaxInt16), 0
		all.Go(func() { refused[i], errs[i] = r.appendBatch(ctx, via.topic, partition, b, byPartition[partition]) })
	}
	all.Wait()

	q, canRelease := sharestatus.Query{Sent: slices.Clone(claim.Letters)}, claim.Run == r.run
	for i, partition := range partitions {
		if errs[i] == nil {
			continue
		}
		for _, l := range byPartition[partition] {
			q.Sent = slices.DeleteFunc(q.Sent, func(o int64) bool { return o == l.letter })
		}
		canRelease = canRelease && refused[i]
	}
	if canRelease && len(q.Sent) < len(claim.Letters) { // the refused letters may go elsewhere
		q.Claim = &sharestatus.Claim{Run: r.run, Partitions: claim.Partitions}
	}
	_, err := span.change(ctx, r.cl, q)
	sent := len(letters)
	for i, partition := range partitions {
		// A batch is fenced if another run has ended the claim, and the next one has begun.
		isPending := func(l outgoing) bool { return span.isUnmarked(l.letter) }
		if errs[i] != nil && slices.ContainsFunc(byPartition[partition], isPending) {
			sent, err = sent-len(byPartition[partition]), cmp.Or(errs[i], err)
		}
	}
	r.count(via, sent, claim.Run == r.run)
	return err
}

// appendBatch returns nil if the partition has the claim's batch. refused says that this call has certainly appended
// nothing.
func (r *redrive) appendBatch(
	ctx context.Context, topic string, partition int32, b *batch.Builder, letters []outgoing,
) (refused bool, _ error) {
	b.Codec = batch.Zstd
	nowMs := time.Now().UnixMilli()
	for _, l := range letters {
		var headers []batch.RecordHeader
		for _, h := range l.record.Headers {
			headers = append(headers, batch.RecordHeader(h))
		}
		b.Add(nowMs, l.record.Key, l.record.Value, headers...)
	}
	patience, cancel := context.WithTimeout(ctx, produceTimeout)
	defer cancel()
	encoded := b.Build(nil)
	err := r.produce(ctx, topic, partition, encoded)
	_, isAnswer := errors.AsType[*kerr.Error](err)
	refused = isAnswer && !mayPass(err) && !errors.Is(err, kerr.UnknownServerError)
	for mayPass(err) && retry.Sleep(patience, retryPause) {
		err = r.produce(ctx, topic, partition, encoded)
	}
	switch {
	case errors.Is(err, kerr.OutOfOrderSequenceNumber): // it had more letters, which were marked or discarded since
		return false, nil
	case errors.Is(err, kerr.InvalidRecord):
		return refused, admin.ToWrite.Topic(topic).Cannot("produce to topic", err, "A letter fails the topic's "+
			"checks, such as its schema. Discard it in the console, or send the letters to another topic with --to")
	}
	return refused, admin.ToWrite.Topic(topic).Cannot("produce to topic", err, "")
}

// mayPass reports whether an error comes from a change of leader or a lost connection.
func mayPass(err error) bool {
	return kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) || admin.Unavailable(err)
}

// produce sends a batch to its leader once.
func (r *redrive) produce(ctx context.Context, topic string, partition int32, encoded []byte) error {
	leaders, err := topicLeaders(ctx, r.cl, topic)
	if int(partition) >= len(leaders) {
		return cmp.Or(err, errNoPartition)
	}
	at := leaders[partition]
	if at.leader < 0 {
		return kerr.LeaderNotAvailable
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.Topics = -1, []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: at.topicID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: encoded}},
	}}
	resp, err := req.RequestWith(ctx, r.cl.Broker(int(at.leader)))
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return errors.New("the leader's response leaves the partition out")
	}
	answer := resp.Topics[0].Partitions[0]
	if answer.ErrorCode == kerr.PolicyViolation.Code && answer.ErrorMessage != nil {
		return &admin.BrokerError{Code: kerr.PolicyViolation, Text: *answer.ErrorMessage}
	}
	return kerr.ErrorForCode(answer.ErrorCode)
}
