package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/queueheader"
	"ottla/protocol/sharestatus"
)

// redrivePrefix, followed by a queue's name, is the share group whose start offsets say how far the
// queue's dead letters have been sent back. Unlike a consumer group's offsets, these never expire.
const redrivePrefix = "ottla.redrive."

// RedriveWarning is what a user should know before a redrive to the original topics.
const RedriveWarning = "The records are appended to their topic as new records, so every other group that " +
	"reads the topic gets them again. They carry the header " + queueheader.RedriveGroup + "."

// DeadLetter is a record of a dead-letter topic, with what its headers say about the original.
type DeadLetter struct {
	Record        *kgo.Record
	Topic         string
	Partition     int32
	Offset        int64
	DeliveryCount int
	Message       string
}

// parseDeadLetter reports false for a record that is not a dead letter of the group. The broker's
// headers come first; any later ones with their names are the original record's.
func parseDeadLetter(r *kgo.Record, group string) (DeadLetter, bool) {
	header := func(name string) string {
		if at := slices.IndexFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == name }); at >= 0 {
			return string(r.Headers[at].Value)
		}
		return ""
	}
	partition, badPartition := strconv.ParseUint(header(queueheader.DeadLetterPartition), 10, 31)
	offset, badOffset := strconv.ParseUint(header(queueheader.DeadLetterOffset), 10, 63)
	count, _ := strconv.Atoi(header(queueheader.DeadLetterDeliveryCount)) // only shown; 0 if it is missing
	l := DeadLetter{r, header(queueheader.DeadLetterTopic), int32(partition), int64(offset), count,
		header(queueheader.DeadLetterMessage)}
	return l, header(queueheader.DeadLetterGroup) == group && l.Topic != "" && badPartition == nil && badOffset == nil
}

// isCopy reports whether the letter holds its record, which may have nothing but headers.
func (l DeadLetter) isCopy() bool {
	ofRecord := func(h kgo.RecordHeader) bool {
		return !strings.HasPrefix(h.Key, queueheader.DeadLetterPrefix) && h.Key != queueheader.CopyOmitted
	}
	return l.Record.Key != nil || l.Record.Value != nil || slices.ContainsFunc(l.Record.Headers, ofRecord)
}

// letterSpan is the part of a partition of the dead-letter topic that no redrive has passed.
type letterSpan struct {
	partition int32
	next, end int64
}

func pendingLetters(ctx context.Context, cl *kgo.Client, q *Queue) ([]letterSpan, error) {
	adm, topic := kadm.NewClient(cl), q.DeadLetterTopic
	starts, err := adm.ListStartOffsets(ctx, topic)
	if err = cmp.Or(err, starts.Error()); err != nil {
		return nil, Cannot("list the offsets of dead-letter topic "+topic, err, "")
	}
	ends, err := adm.ListEndOffsets(ctx, topic)
	if err = cmp.Or(err, ends.Error()); err != nil {
		return nil, Cannot("list the offsets of dead-letter topic "+topic, err, "")
	}
	passed, err := redrivePositions(ctx, cl, q)
	if err != nil {
		return nil, err
	}
	var spans []letterSpan
	for p, end := range ends[topic] {
		if next := max(starts[topic][p].Offset, passed[p]); next < end.Offset {
			spans = append(spans, letterSpan{p, next, end.Offset})
		}
	}
	slices.SortFunc(spans, func(a, b letterSpan) int { return cmp.Compare(a.partition, b.partition) })
	return spans, nil
}

// redrivePositions returns, by partition of the dead-letter topic, where the next redrive starts. It asks
// the partitions' leaders, because they move a position back if the topic has lost records.
func redrivePositions(ctx context.Context, cl *kgo.Client, q *Queue) (map[int32]int64, error) {
	const what = "read the position of the last redrive"
	group := redrivePrefix + q.Name
	stored, err := retrying(ctx, func() (kadm.ShareOffsets, error) {
		offsets, err := shareOffsets(ctx, cl, group)
		return offsets, cmp.Or(err, Cannot(what, offsets.Error(), ""))
	})
	if err != nil || len(stored[q.DeadLetterTopic]) == 0 {
		return nil, err
	}
	answers, err := askLeaders(ctx, cl, group, []string{q.DeadLetterTopic}, nil, sharestatus.Query{})
	if err != nil {
		return nil, err
	}
	positions := map[int32]int64{}
	for _, a := range answers {
		if a.Error != "" {
			return nil, fmt.Errorf("cannot %s in %s: %s", what, a.name(), a.Error)
		}
		// A position beyond the end is one that no leader could check. Starting again may repeat
		// letters, where keeping it would pass over new ones.
		if a.Status.StartOffset <= a.Status.EndOffset {
			positions[a.Partition] = a.Status.StartOffset
		}
	}
	return positions, nil
}

// openDeadLetters returns a queue that has a dead-letter topic.
func openDeadLetters(ctx context.Context, cl *kgo.Client, name string) (*Queue, error) {
	q, err := describeShareGroup(ctx, cl, name)
	if err != nil {
		return nil, err
	}
	if err := q.readConfigs(ctx, cl); err != nil {
		return nil, err
	}
	if q.DeadLetterTopic == "" {
		return nil, fmt.Errorf(`queue %s has no dead-letter topic; `+
			`"ottla queue create %s --dead-letter-topic %s" adds one`, name, shellName(name), shellName("dlq."+name))
	}
	return q, nil
}

// readDeadLetters passes up to limit (0: all) of the queue's pending dead letters to handle, one fetch
// at a time, with the position after them. It stops at the end offsets that it finds at the start.
func readDeadLetters(ctx context.Context, cl *kgo.Client, q *Queue, limit int64,
	handle func(letters []DeadLetter, after kadm.Offset) error) error {
	spans, err := pendingLetters(ctx, cl, q)
	if err != nil {
		return err
	}
	reader, seen := newLogReader(cl), int64(0)
	for _, s := range spans {
		for s.next < s.end && (limit == 0 || seen < limit) {
			got, err := reader.fetch(ctx, q.DeadLetterTopic, s.partition, s.next)
			if err != nil {
				return err
			}
			if got.next <= s.next {
				return fmt.Errorf("partition %s-%d ends at offset %d instead of %d; try again",
					q.DeadLetterTopic, s.partition, s.next, s.end)
			}
			s.next = min(got.next, s.end)
			var letters []DeadLetter
			for _, r := range got.records {
				if l, ok := parseDeadLetter(r, q.Name); ok && r.Offset < s.next {
					letters = append(letters, l)
					if seen++; seen == limit {
						s.next = r.Offset + 1
					}
				}
			}
			if err := handle(letters, kadm.Offset{Topic: got.topic, Partition: s.partition, At: s.next}); err != nil {
				return err
			}
		}
	}
	return nil
}

// DeadLetters returns the first dead letters of a queue that have not been sent back, at most limit.
func DeadLetters(ctx context.Context, cl *kgo.Client, name string, limit int) ([]DeadLetter, error) {
	q, err := openDeadLetters(ctx, cl, name)
	if err != nil {
		return nil, err
	}
	var all []DeadLetter
	err = readDeadLetters(ctx, cl, q, int64(max(limit, 1)), func(letters []DeadLetter, _ kadm.Offset) error {
		all = append(all, letters...)
		return nil
	})
	return all, err
}

// RedriveOptions adjust a redrive.
type RedriveOptions struct {
	DryRun bool   // count, but send nothing and keep the position
	Max    int64  // dead letters to handle; 0 means all
	To     string // a topic to use instead of each record's own
}

// Redriven is the outcome of a redrive, or of its part before an error.
type Redriven struct {
	Sent   int64    `json:"sent"`
	Topics []string `json:"topics"`
	// MissingCount is the number of dead letters that hold only the position of a record that is gone.
	// Missing names the first 100 as TOPIC-PARTITION@OFFSET.
	MissingCount int64    `json:"missing_count"`
	Missing      []string `json:"missing,omitempty"`
}

// Redrive produces a queue's dead letters to the partitions that they came from. It stores its position
// only after the brokers have acknowledged the records, so it loses none, and a later run sends none
// again, unless this one fails between the two steps or runs at the same time. The result is never nil.
func Redrive(ctx context.Context, cl *kgo.Client, newClient ClientFactory, name string,
	o RedriveOptions) (*Redriven, error) {
	r := &redrive{RedriveOptions: o, cl: cl, newClient: newClient, limits: map[string]int{},
		originals: newLogReader(cl), result: Redriven{Topics: []string{}}}
	defer func() {
		if r.producer != nil {
			r.producer.Close()
		}
	}()
	var err error
	if r.queue, err = openDeadLetters(ctx, cl, name); err != nil {
		return &r.result, err
	}
	if o.To == r.queue.DeadLetterTopic {
		return &r.result, errors.New("cannot redrive to the dead-letter topic itself")
	}
	err = readDeadLetters(ctx, cl, r.queue, o.Max, func(letters []DeadLetter, after kadm.Offset) error {
		return r.step(ctx, letters, after)
	})
	return &r.result, err
}

type redrive struct {
	RedriveOptions
	cl        *kgo.Client
	newClient ClientFactory
	producer  *kgo.Client
	limits    map[string]int // of sendLimit
	originals *logReader
	queue     *Queue
	result    Redriven
	mayStore  bool // the position has been stored once
}

// step sends the dead letters of one fetch.
func (r *redrive) step(ctx context.Context, letters []DeadLetter, after kadm.Offset) error {
	var unsent []*kgo.Record
	size := 0
	for _, l := range letters {
		before := kadm.Offset{Topic: after.Topic, Partition: after.Partition, At: l.Record.Offset}
		record, err := r.restore(ctx, l)
		if err != nil {
			return errors.Join(err, r.send(ctx, unsent, before))
		}
		if record == nil {
			if r.result.MissingCount++; len(r.result.Missing) < 100 {
				r.result.Missing = append(r.result.Missing, fmt.Sprintf("%s-%d@%d", l.Topic, l.Partition, l.Offset))
			}
			continue
		}
		full := len(unsent) > 0 &&
			(record.Topic != unsent[0].Topic || size+recordBytes(record) > r.sendLimit(ctx, record.Topic))
		if full || !r.mayStore { // a caller who may not store the position must fail before the first record
			if err := r.send(ctx, unsent, before); err != nil {
				return err
			}
			unsent, size = nil, 0
		}
		unsent, size = append(unsent, record), size+recordBytes(record)
	}
	return r.send(ctx, unsent, after)
}

func recordBytes(r *kgo.Record) int {
	const overhead = 16 // lengths and deltas
	size := overhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += overhead + len(h.Key) + len(h.Value)
	}
	return size
}

// restore returns the record to send for a dead letter, or nil if its contents are gone.
func (r *redrive) restore(ctx context.Context, l DeadLetter) (*kgo.Record, error) {
	// Whoever may write to the dead-letter topic must not choose what the caller reads and writes.
	consumed := slices.Contains(r.queue.Topics, l.Topic)
	if !consumed && r.To == "" {
		return nil, fmt.Errorf("the dead letter at offset %d of %s-%d is from topic %q, which the queue does not "+
			"consume; name another topic to send it to", l.Record.Offset, l.Record.Topic, l.Record.Partition, l.Topic)
	}
	source := l.Record
	if !l.isCopy() {
		if !consumed {
			return nil, nil
		}
		var err error
		if source, err = r.original(ctx, l); source == nil {
			return nil, err
		}
	}
	record := &kgo.Record{Topic: cmp.Or(r.To, l.Topic), Partition: l.Partition,
		Key: slices.Clone(source.Key), Value: slices.Clone(source.Value)}
	for _, h := range source.Headers {
		if !strings.HasPrefix(h.Key, queueheader.DeadLetterPrefix) && !queueheader.IsTiming(h.Key) &&
			h.Key != queueheader.RedriveGroup {
			record.Headers = append(record.Headers, kgo.RecordHeader{Key: h.Key, Value: slices.Clone(h.Value)})
		}
	}
	record.Headers = append(record.Headers, kgo.RecordHeader{Key: queueheader.RedriveGroup, Value: []byte(r.queue.Name)})
	return record, nil
}

// original returns the record at a letter's position, or nil if it is gone.
//
// The offset may belong to a later record by now, if the topic has lost records or was created again. A
// queue's letter tells them apart by its origin. Other letters need a guess: all records of a later topic
// are newer than the letter. One newer record proves nothing, since its producer's clock may be ahead, so
// the partition's oldest record must be newer too.
func (r *redrive) original(ctx context.Context, l DeadLetter) (*kgo.Record, error) {
	record, err := r.originals.record(ctx, l.Topic, l.Partition, l.Offset)
	if record == nil {
		return nil, err
	}
	for _, h := range l.Record.Headers {
		if h.Key == queueheader.DeadLetterOrigin {
			if string(h.Value) != queueheader.Origin(r.originals.last.topicID, record.LeaderEpoch) {
				return nil, nil
			}
			return record, nil
		}
	}
	if !record.Timestamp.After(l.Record.Timestamp) {
		return record, nil
	}
	if oldest, err := r.originals.oldestTimestamp(ctx); err != nil || oldest.After(l.Record.Timestamp) {
		return nil, err
	}
	return record, nil
}

// send produces records of one topic, and then stores the position.
func (r *redrive) send(ctx context.Context, records []*kgo.Record, position kadm.Offset) error {
	if len(records) > 0 {
		topic := records[0].Topic
		if !r.DryRun {
			if err := r.produce(ctx, records); err != nil {
				return Cannot("produce to topic "+topic, err, "")
			}
		}
		r.result.Sent += int64(len(records))
		if !slices.Contains(r.result.Topics, topic) {
			r.result.Topics = append(r.result.Topics, topic)
		}
	}
	r.mayStore = true
	if r.DryRun {
		return nil
	}
	return setShareOffsets(ctx, r.cl, redrivePrefix+r.queue.Name, kadm.OffsetsList{position}.Offsets())
}

func (r *redrive) produce(ctx context.Context, records []*kgo.Record) (err error) {
	if r.producer == nil {
		// The client's limit is on uncompressed bytes. Only the broker can tell whether a large record fits.
		opts := []kgo.Opt{kgo.ProducerBatchMaxBytes(1 << 29), kgo.BrokerMaxWriteBytes(1 << 30),
			kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.RecordDeliveryTimeout(2 * time.Minute),
			kgo.AllowIdempotentProduceCancellation()}
		if r.To == "" {
			opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		}
		if r.producer, err = r.newClient(ctx, opts...); err != nil {
			return err
		}
	}
	return r.producer.ProduceSync(ctx, records...).FirstErr()
}

// sendLimit is how many bytes of records are sent to a topic at once: few enough to fit in one batch.
// A larger record goes alone, so that each run does not repeat its neighbours if the topic refuses it.
func (r *redrive) sendLimit(ctx context.Context, topic string) int {
	if r.limits[topic] == 0 {
		r.limits[topic] = 512 << 10
		// The default also suits a caller who may not read the topic's configs.
		if _, configs, err := readConfigs(ctx, r.cl, kmsg.ConfigResourceTypeTopic, topic); err == nil {
			if limit, err := strconv.Atoi(configs["max.message.bytes"]); err == nil {
				r.limits[topic] = min(r.limits[topic], limit/2+1)
			}
		}
	}
	return r.limits[topic]
}
