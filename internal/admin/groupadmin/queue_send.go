package groupadmin

// This file sends each dead letter once. All runs of a redrive share a producer id, so a partition's leader takes
// only one batch for each sequence number. A run uses a sequence number only after these steps, in this order:
//
//  1. The letters of the batch before it are marked as handled, whichever run has sent them.
//  2. The run has read the marks, and left those letters out.
//
// So a run that is overtaken is refused, and a run that follows an interrupted one completes its marks.

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/internal/base/tagged"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/queueheader"
	"ottla/protocol/sharestatus"
)

const (
	// maxLettersAtOnce bounds the marks that an interrupted run leaves to the next.
	maxLettersAtOnce = 1000
	// produceTimeout is how long a batch is repeated while its partition has no leader that answers.
	produceTimeout = 2 * time.Minute
)

var errOvertaken = errors.New("another redrive of the queue keeps sending first; try again when it has ended")

// route is the way of some letters from one partition of the dead-letter topic to one topic.
type route struct {
	span         *letterSpan
	topic        string
	home         string // the letters' own topic, if the queue consumes it
	onlyForQueue bool
}

// outgoing is the record for the letter at an offset.
type outgoing struct {
	letter int64
	record *kgo.Record
}

// letterSender appends to the topic of a route.
type letterSender struct {
	route
	cl   *kgo.Client
	run  string  // tells this run's records from those of another
	next []int32 // sequence numbers by partition; nil until catchUp
}

func (s *letterSender) producer(onlyForQueue bool) protocol.ProducerID {
	return protocol.RedriveProducer(s.span.queue.Name, s.span.lane, onlyForQueue)
}

// send appends those of the letters that no run has sent, and returns their number. The caller must mark them before
// it sends more.
func (s *letterSender) send(ctx context.Context, letters []outgoing) (sent int64, err error) {
	const attempts = 100
	for range attempts {
		if s.next == nil {
			if err := s.catchUp(ctx); err != nil {
				return sent, err
			}
		}
		letters = slices.DeleteFunc(letters, func(l outgoing) bool { return !s.span.isPending(l.letter) })
		appended, err := s.appendAll(ctx, letters)
		sent += appended
		switch {
		case err == nil:
			return sent, nil
		case !errors.Is(err, errOvertaken):
			if appended > 0 {
				err = errors.Join(err, s.catchUp(ctx)) // so that those letters leave the list
			}
			return sent, err
		}
		s.next = nil
		retry.Sleep(ctx, retryPause)
	}
	return sent, errOvertaken
}

// catchUp takes the two steps for every partition.
func (s *letterSender) catchUp(ctx context.Context) error {
	// An empty mark fails for a caller who could not store its progress, and fetches the lane and the marks.
	readMarks := func() error {
		return s.span.markHandled(ctx, s.cl, sharestatus.Range{From: s.span.start, To: s.span.start})
	}
	if err := readMarks(); err != nil {
		return err
	}
	if s.span.lane == 0 { // an earlier release has no lanes, and a shared one would mark the wrong letters
		s.span.lane = rand.Uint32()
	}
	settle := func(topic string) ([]int32, error) {
		next, err := retrying(ctx, func() ([]int32, error) { return s.markLastBatches(ctx, topic) })
		return next, admin.Needs(admin.Cannot("find earlier redrives in topic "+topic, err, ""), "read", "topic", topic)
	}
	if s.home != "" && s.home != s.topic { // the interrupted run may have had no other topic
		if _, err := settle(s.home); err != nil {
			return err
		}
	}
	next, err := settle(s.topic)
	if err != nil {
		return err
	}
	if len(next) == 0 {
		return fmt.Errorf("cannot produce to topic %s: %w", s.topic, errNoPartition)
	}
	s.next = next
	return readMarks()
}

// markLastBatches marks the letters of the last redriven batch of each partition. It returns the partitions' next
// sequence numbers, and none if the topic does not exist.
func (s *letterSender) markLastBatches(ctx context.Context, topic string) ([]int32, error) {
	leaders, err := topicLeaders(ctx, s.cl, topic)
	if err != nil || len(leaders) == 0 {
		return nil, err
	}
	asked := kmsg.DescribeProducersRequestTopic{Topic: topic}
	for _, l := range leaders {
		asked.Partitions = append(asked.Partitions, l.index)
	}
	req := kmsg.NewPtrDescribeProducersRequest()
	req.Topics = append(req.Topics, asked)
	resp, err := req.RequestWith(ctx, s.cl)
	if err != nil {
		return nil, err
	}
	next := make([]int32, len(leaders))
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, err
			}
			for _, producer := range p.ActiveProducers {
				id := protocol.ProducerID(producer.ProducerID)
				if id == s.producer(s.onlyForQueue) {
					next[p.Partition] = (producer.LastSequence + 1) & math.MaxInt32
				} else if id != s.producer(!s.onlyForQueue) {
					continue
				}
				if first := tagged.Value(&producer.UnknownTags, protocol.LastBatchTag); len(first) == 8 {
					if err := s.markBatch(ctx, topic, p.Partition, int64(binary.BigEndian.Uint64(first)), id); err != nil {
						return nil, err
					}
				}
			}
		}
	}
	return next, nil
}

// markBatch marks the letters in a producer's batch.
func (s *letterSender) markBatch(
	ctx context.Context, topic string, partition int32, first int64, id protocol.ProducerID,
) error {
	records, err := s.readBatch(ctx, topic, partition, first)
	if err != nil {
		return err
	}
	var runs []sharestatus.Range
	for _, r := range records {
		letter, _, ok := letterOf(r)
		isMarked := letter < s.span.end && !s.span.isPending(letter) // the other run may know later letters
		switch last := len(runs) - 1; {
		case !ok || r.ProducerID != int64(id) || isMarked:
		case last >= 0 && runs[last].To == letter:
			runs[last].To++
		default:
			runs = append(runs, sharestatus.Range{From: letter, To: letter + 1})
		}
	}
	for _, run := range runs {
		if err := s.span.markHandled(ctx, s.cl, run); err != nil {
			return err
		}
	}
	return nil
}

// readBatch returns the records of one fetch that begins with a batch, or with what is left of it. While the batch
// is not committed, the error is retriable.
func (s *letterSender) readBatch(
	ctx context.Context, topic string, partition int32, first int64,
) ([]*kgo.Record, error) {
	reader := newLogReader(s.cl)
	got, err := reader.fetchOnce(ctx, topic, partition, first)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		starts, listErr := kadm.NewClient(s.cl).ListStartOffsets(ctx, topic)
		start := starts[topic][partition]
		if err := cmp.Or(listErr, start.Err); err != nil {
			return nil, err
		}
		if first < start.Offset {
			got, err = reader.fetchOnce(ctx, topic, partition, start.Offset)
		}
	}
	if errors.Is(err, kerr.OffsetOutOfRange) || err == nil && got.next <= first {
		return nil, kerr.RequestTimedOut
	}
	return got.records, err
}

// letterOf reads the header queueheader.RedriveLetter.
func letterOf(r *kgo.Record) (offset int64, run string, ok bool) {
	at := slices.IndexFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == queueheader.RedriveLetter })
	if at < 0 {
		return 0, "", false
	}
	number, run, _ := strings.Cut(string(r.Headers[at].Value), "/")
	offset, err := strconv.ParseInt(number, 10, 64)
	return offset, run, err == nil
}

// appendAll sends one batch to each partition of the letters, and returns how many records are known to be appended.
func (s *letterSender) appendAll(ctx context.Context, letters []outgoing) (appended int64, _ error) {
	byPartition, byKey := map[int32][]outgoing{}, kgo.StickyKeyPartitioner(nil).ForTopic(s.topic)
	for _, l := range letters {
		partition := l.record.Partition % int32(len(s.next))
		if l.record.Key != nil && (s.topic != s.home || partition != l.record.Partition) {
			partition = int32(byKey.Partition(l.record, len(s.next)))
		}
		byPartition[partition] = append(byPartition[partition], l)
	}
	partitions := slices.Sorted(maps.Keys(byPartition))
	errs := make([]error, len(partitions))
	var all sync.WaitGroup
	for i, partition := range partitions {
		all.Go(func() { errs[i] = s.appendBatch(ctx, partition, byPartition[partition]) })
	}
	all.Wait()
	for i, partition := range partitions {
		if n := len(byPartition[partition]); errs[i] == nil {
			s.next[partition] = (s.next[partition] + int32(n)) & math.MaxInt32
			appended += int64(n)
		}
	}
	return appended, cmp.Or(errs...)
}

// appendBatch returns errOvertaken if another run has used the partition's next sequence number.
func (s *letterSender) appendBatch(ctx context.Context, partition int32, letters []outgoing) error {
	b, nowMs := batch.NewBuilder(), time.Now().UnixMilli()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence = s.producer(s.onlyForQueue), 0, protocol.Sequence(s.next[partition])
	b.Codec = batch.Zstd
	for _, l := range letters {
		var headers []batch.RecordHeader
		for _, h := range l.record.Headers {
			headers = append(headers, batch.RecordHeader(h))
		}
		name := batch.RecordHeader{Key: queueheader.RedriveLetter, Value: fmt.Appendf(nil, "%d/%s", l.letter, s.run)}
		b.Add(nowMs, l.record.Key, l.record.Value, append(headers, name)...)
	}
	patience, cancel := context.WithTimeout(ctx, produceTimeout)
	defer cancel()
	encoded := b.Build(nil)
	first, err := s.produce(ctx, partition, encoded)
	for mayPass(err) && retry.Sleep(patience, retryPause) {
		first, err = s.produce(ctx, partition, encoded)
	}
	switch {
	case errors.Is(err, kerr.OutOfOrderSequenceNumber):
		return errOvertaken
	case errors.Is(err, kerr.InvalidRecord):
		return admin.Cannot("produce to topic "+s.topic, err, "A letter fails the topic's checks, such as its "+
			"schema. Discard it in the console, or send the letters to another topic with --to")
	case err != nil:
		return admin.Cannot("produce to topic "+s.topic, err, "")
	}
	// The leader takes another run's batch of the same length for a retry, and confirms it.
	records, err := retrying(ctx, func() ([]*kgo.Record, error) { return s.readBatch(ctx, s.topic, partition, first) })
	if err != nil {
		return cannotFetch(s.topic, partition, first, err)
	}
	if len(records) > 0 && records[0].Offset == first {
		if _, run, _ := letterOf(records[0]); run == s.run {
			return nil
		}
	}
	return errOvertaken
}

// mayPass reports whether an error comes from a change of leader or a lost connection.
func mayPass(err error) bool {
	return kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) || admin.Unavailable(err)
}

// produce sends a batch to its leader once, and returns its first offset.
func (s *letterSender) produce(ctx context.Context, partition int32, encoded []byte) (int64, error) {
	leaders, err := topicLeaders(ctx, s.cl, s.topic)
	if int(partition) >= len(leaders) {
		return 0, cmp.Or(err, errNoPartition)
	}
	at := leaders[partition]
	if at.leader < 0 {
		return 0, kerr.LeaderNotAvailable
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.Topics = -1, []kmsg.ProduceRequestTopic{{
		Topic: s.topic, TopicID: at.topicID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: encoded}},
	}}
	resp, err := req.RequestWith(ctx, s.cl.Broker(int(at.leader)))
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errors.New("the leader's response leaves the partition out")
	}
	answer := resp.Topics[0].Partitions[0]
	return answer.BaseOffset, kerr.ErrorForCode(answer.ErrorCode)
}
