package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// A new topic or coordinator is not known to every broker at once, and leaders move. The functions
// for queues repeat a request that fails with a retriable code for up to retryTimeout.
const (
	retryTimeout = 15 * time.Second
	retryPause   = 100 * time.Millisecond
)

func retrying[T any](ctx context.Context, request func() (T, error)) (T, error) {
	patience, cancel := context.WithTimeout(ctx, admin.LeaderWait(ctx, retryTimeout))
	defer cancel()
	for {
		result, err := request()
		if !kerr.IsRetriable(err) || !retry.Sleep(patience, retryPause) {
			return result, err
		}
	}
}

type partitionID struct {
	topicID protocol.TopicID
	index   int32
}

type partitionLeader struct {
	partitionID
	topic  string
	leader int32 // -1 if there is none
}

// topicLeaders returns the partitions of those topics that exist, in order, from uncached metadata.
func topicLeaders(ctx context.Context, cl *kgo.Client, topics ...string) ([]partitionLeader, error) {
	resp, err := admin.MetadataRequest(topics...).RequestWith(ctx, cl)
	if err != nil {
		return nil, admin.ToDescribe.Topic(topics...).Cannot("describe topic", err, "")
	}
	var leaders []partitionLeader
	for _, t := range resp.Topics {
		if t.ErrorCode == kerr.UnknownTopicOrPartition.Code || t.Topic == nil {
			continue
		}
		if err := admin.ToDescribe.Topic(*t.Topic).CannotCode("describe topic", t.ErrorCode, nil); err != nil {
			return nil, err
		}
		for _, p := range t.Partitions {
			leaders = append(leaders, partitionLeader{partitionID{t.TopicID, p.Partition}, *t.Topic, p.Leader})
		}
	}
	admin.Sort(leaders, func(a, b partitionLeader) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.index, b.index))
	})
	return leaders, nil
}

// logReader fetches at given offsets. Unlike a consumer, it can tell that a record is gone.
type logReader struct {
	cl      *kgo.Client
	leaders map[string][]partitionLeader
	last    fetchedRange
	oldest  map[string]time.Time // by PartitionName
	// committed leaves out the records of open and aborted transactions.
	committed bool
}

// fetchedRange holds every record of a partition with from <= offset < next.
type fetchedRange struct {
	topic      string
	topicID    protocol.TopicID
	partition  int32
	from, next int64
	logStart   int64
	records    []*kgo.Record
	committed  bool // as in logReader
}

// errNoPartition is not retriable, unlike Kafka's code for it.
var errNoPartition = errors.New("it does not exist")

func newLogReader(cl *kgo.Client) *logReader {
	return &logReader{cl: cl, leaders: map[string][]partitionLeader{}, oldest: map[string]time.Time{}}
}

// fetch returns about 1 MiB of records from an offset on. The range is empty at the end of the log.
func (r *logReader) fetch(ctx context.Context, topic string, partition int32, from int64) (fetchedRange, error) {
	got, err := retrying(ctx, func() (fetchedRange, error) {
		got, err := r.fetchOnce(ctx, topic, partition, from)
		if kerr.IsRetriable(err) {
			delete(r.leaders, topic)
		}
		return got, err
	})
	return got, cannotFetch(topic, partition, from, err)
}

// unreadable explains the codes with which a leader refuses records that exist.
var unreadable = map[error]string{
	kerr.KafkaStorageError: "its leader cannot read the records, because they are corrupt, or the disk or the " +
		`object store has failed; "ottla cluster health" shows why`,
	kerr.OffsetNotAvailable: "its leader is still loading the records from tiered storage",
}

func cannotFetch(topic string, partition int32, from int64, err error) error {
	message := ""
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		message = unreadable[code]
	}
	return admin.Needs(admin.Cannot(fmt.Sprintf("read offset %d of partition %s-%d", from, topic, partition), err,
		message), "read", "topic", topic)
}

// FindUnreadable returns why a leader cannot send the records at one of the positions, which are offsets
// by partition. It is a diagnosis for a consumer that gets nothing, and ignores all other failures.
func FindUnreadable(ctx context.Context, cl *kgo.Client, topic string, positions map[int32]int64) error {
	if len(positions) == 0 {
		return nil
	}
	ends, _ := kadm.NewClient(cl).ListEndOffsets(ctx, topic) // has the partitions that did answer
	r := newLogReader(cl)
	for _, partition := range slices.Sorted(maps.Keys(positions)) {
		from := positions[partition]
		if end, ok := ends.Lookup(topic, partition); !ok || end.Err != nil || from < 0 || from >= end.Offset {
			continue
		}
		_, err := r.fetchOnce(ctx, topic, partition, from)
		if errors.Is(err, kerr.KafkaStorageError) || errors.Is(err, kerr.OffsetNotAvailable) {
			return cannotFetch(topic, partition, from, err)
		}
	}
	return nil
}

// SkipEmpty advances an offset past those that have no record, as far as one fetch shows. Compaction
// can remove a partition's last records, and a consumer does not report that it has passed their
// offsets. The same holds for records that were redriven to a queue, and with committed for aborted
// ones. After a failure it returns from.
func SkipEmpty(ctx context.Context, cl *kgo.Client, topic string, partition int32, from int64, committed bool) int64 {
	r := newLogReader(cl)
	r.committed = committed
	got, err := r.fetchOnce(ctx, topic, partition, from)
	if err != nil {
		return from
	}
	for _, record := range got.records {
		if !protocol.ProducerID(record.ProducerID).IsForOneQueue() {
			return record.Offset
		}
	}
	return got.next
}

// FirstRecord returns the oldest record of some partition of a topic, or nil if the topic has none. It does not wait
// for a leader.
func FirstRecord(ctx context.Context, cl *kgo.Client, topic string) (*kgo.Record, error) {
	starts, err := kadm.NewClient(cl).ListStartOffsets(ctx, topic)
	if err := cmp.Or(err, starts.Error()); err != nil {
		return nil, err
	}
	r := newLogReader(cl)
	for _, partition := range slices.Sorted(maps.Keys(starts[topic])) {
		got, err := r.fetchOnce(ctx, topic, partition, starts[topic][partition].Offset)
		if err != nil {
			return nil, err
		}
		if len(got.records) > 0 {
			return got.records[0], nil
		}
	}
	return nil, nil
}

func (r *logReader) fetchOnce(ctx context.Context, topic string, partition int32, from int64) (fetchedRange, error) {
	got := fetchedRange{topic: topic, partition: partition, from: from, committed: r.committed}
	if r.leaders[topic] == nil {
		leaders, err := topicLeaders(ctx, r.cl, topic)
		if err != nil {
			return got, err
		}
		r.leaders[topic] = leaders
	}
	if int(partition) >= len(r.leaders[topic]) {
		return got, errNoPartition
	}
	at := r.leaders[topic][partition]
	if got.topicID = at.topicID; at.leader < 0 {
		return got, kerr.LeaderNotAvailable
	}
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = partition, from, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.SessionEpoch = -1, -1
	if r.committed {
		req.IsolationLevel = 1
	}
	req.UnknownTags.Set(protocol.FetchCheckedTag, nil) // a corrupt base offset must not look like removed records
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: topic, TopicID: at.topicID, Partitions: []kmsg.FetchRequestTopicPartition{asked}},
	}
	answer, err := r.cl.Broker(int(at.leader)).RetriableRequest(ctx, req)
	if err != nil {
		return got, err
	}
	resp := answer.(*kmsg.FetchResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return got, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), error(kerr.RequestTimedOut)) // throttled
	}
	err = got.decode(&resp.Topics[0].Partitions[0])
	return got, err
}

const (
	fetchDecompressBytes = 8 << 20   // for all batches of a fetch; the next fetch returns the rest
	batchDecompressBytes = 256 << 20 // the most that a broker accepts in one batch
)

// decode fills the range from the answer to a fetch at from.
func (f *fetchedRange) decode(answer *kmsg.FetchResponseTopicPartition) error {
	budget := &admin.DecompressBudget{Bytes: fetchDecompressBytes, FirstBatch: batchDecompressBytes}
	opts := kgo.ProcessFetchPartitionOpts{Topic: f.topic, Partition: f.partition, Offset: f.from}
	if f.committed {
		opts.IsolationLevel = kgo.ReadCommitted()
	}
	p, next := kgo.ProcessFetchPartition(opts, answer, budget, nil)
	f.records, f.next, f.logStart = p.Records, next, p.LogStartOffset
	switch {
	case budget.Refused && next > f.from:
		return nil
	case p.Err == nil && next <= f.from && f.from < p.HighWatermark:
		return kerr.RequestTimedOut // an empty response before the end says nothing
	}
	return p.Err
}

// record returns the record at an offset, or nil if retention or compaction has removed it.
func (r *logReader) record(ctx context.Context, topic string, partition int32, offset int64) (*kgo.Record, error) {
	if l := r.last; l.topic != topic || l.partition != partition || offset < l.from || offset >= l.next {
		got, err := r.fetch(ctx, topic, partition, offset)
		if errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, errNoPartition) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		r.last = got
	}
	return r.last.at(offset), nil
}

// at returns nil if the range has no record at the offset.
func (f *fetchedRange) at(offset int64) *kgo.Record {
	i, found := slices.BinarySearchFunc(f.records, offset,
		func(rec *kgo.Record, offset int64) int { return cmp.Compare(rec.Offset, offset) })
	if !found {
		return nil
	}
	return f.records[i]
}

// oldestTimestamp returns the timestamp of the first record in the partition that record has last
// read, or the zero time if the start of its log has none.
func (r *logReader) oldestTimestamp(ctx context.Context) (time.Time, error) {
	name := admin.PartitionName(r.last.topic, r.last.partition)
	if at, known := r.oldest[name]; known {
		return at, nil
	}
	got, err := r.fetch(ctx, r.last.topic, r.last.partition, r.last.logStart)
	if err == nil && len(got.records) > 0 {
		r.oldest[name] = got.records[0].Timestamp
	}
	return r.oldest[name], err
}
