package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/queueheader"
	"ottla/protocol/sharestatus"
)

// RedriveWarning is what a user should know before a redrive to the original topics.
const RedriveWarning = "The records are appended to their topic as new records, so every other group that " +
	"reads the topic gets them again. They carry the header " + queueheader.RedriveGroup + "."

// RedriveOptions adjust a redrive.
type RedriveOptions struct {
	DryRun bool   // count, but send nothing and keep the position
	Max    int64  // dead letters to handle; 0 means all
	To     string // a topic to use instead of each record's own
	// Chosen, unless it is nil, replaces Max: of these letters, those that are still pending are sent.
	Chosen []LetterID
}

// Redriven is the outcome of a redrive, or of its part before an error.
type Redriven struct {
	Sent   int64    `json:"sent"`
	Topics []string `json:"topics"`
	// MissingCount is the number of dead letters that hold only the position of a record that is gone.
	// Missing names the first 100 as TOPIC-PARTITION@OFFSET.
	MissingCount int64    `json:"missing_count"`
	Missing      []string `json:"missing,omitempty"`
	// Warning says that the letters that were sent could be sent once more.
	Warning string `json:"warning,omitempty"`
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
	defer r.warnOfSecondCopies()
	step := func(b letterBatch) error { return r.step(ctx, b) }
	if o.Chosen != nil {
		return &r.result, readChosenLetters(ctx, cl, r.queue, o.Chosen, step)
	}
	return &r.result, readDeadLetters(ctx, cl, r.queue, LetterID{}, o.Max, step)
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

func (r *redrive) warnOfSecondCopies() {
	target := config.RedriveTarget(config.Values{Override: r.queue.Configs})
	if target != "" && r.result.Sent > 0 {
		r.result.Warning = fmt.Sprintf("Messages that a redrive sends also stay in SQS queue %s, so a move task "+
			"from that queue would send them again.", protocol.Printable(target))
	}
}

// step sends the dead letters of one fetch.
func (r *redrive) step(ctx context.Context, b letterBatch) error {
	var unsent []*kgo.Record
	size := 0
	for _, l := range b.letters {
		before := sharestatus.Range{From: b.From, To: l.Record.Offset}
		record, err := r.restore(ctx, l)
		if err != nil {
			return errors.Join(err, r.send(ctx, unsent, b.span, before))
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
			if err := r.send(ctx, unsent, b.span, before); err != nil {
				return err
			}
			unsent, size = nil, 0
		}
		unsent, size = append(unsent, record), size+recordBytes(record)
	}
	return r.send(ctx, unsent, b.span, b.Range)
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

// send produces records of one topic, and then marks their letters as handled.
func (r *redrive) send(ctx context.Context, records []*kgo.Record, s *letterSpan, handled sharestatus.Range) error {
	if len(records) > 0 {
		topic := records[0].Topic
		if !r.DryRun {
			if err := r.produce(ctx, records); errors.Is(err, kerr.InvalidRecord) {
				return admin.Cannot("produce to topic "+topic, err, "A letter fails the topic's checks, such as its "+
					"schema. Discard it in the console, or send the letters to another topic with --to")
			} else if err != nil {
				return admin.Cannot("produce to topic "+topic, err, "")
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
	return s.markHandled(ctx, r.cl, handled)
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
		if _, configs, err := admin.ReadConfigs(ctx, r.cl, kmsg.ConfigResourceTypeTopic, topic); err == nil {
			if limit, err := strconv.Atoi(configs["max.message.bytes"]); err == nil {
				r.limits[topic] = min(r.limits[topic], limit/2+1)
			}
		}
	}
	return r.limits[topic]
}
