package groupadmin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/protocol/queueheader"
	"ottla/protocol/sharestatus"
)

// stopGrace is how long a cancelled redrive may go on, to mark the letters that it is sending.
const stopGrace = 3 * time.Second

// RedriveOptions adjust a redrive.
type RedriveOptions struct {
	DryRun bool   // count, but send nothing and keep the position
	Max    int64  // dead letters to handle; 0 means all
	To     string // a topic to use instead of each record's own
	// AllReaders gives the records to every reader of their topic, and not only to the queue.
	AllReaders bool
	// Chosen, unless it is nil, replaces Max: of these letters, those that are still pending are sent.
	Chosen []LetterID

	// A move task may name another queue in the records, which then go to all readers, and change their headers.
	// It has checked only that its user may read the letters and write to To, so nothing else is written or copied.
	ToQueue string
	Rewrite func(LetterID, *kgo.Record)
}

// Redriven is the outcome of a redrive, or of its part before an error.
type Redriven struct {
	Sent   int64    `json:"sent"`
	Topics []string `json:"topics"`
	// MissingCount is the number of dead letters that hold only the position of a record that is gone.
	// Missing names the first 100 as TOPIC-PARTITION@OFFSET.
	MissingCount int64    `json:"missing_count"`
	Missing      []string `json:"missing,omitempty"`
	// SentBefore counts the letters that an interrupted or concurrent redrive had begun to send.
	SentBefore int64 `json:"sent_before,omitempty"`
}

// Redrive produces a queue's dead letters to the partitions that they came from, each once. No other reader gets the
// records. The result is never nil.
func Redrive(ctx context.Context, cl *kgo.Client, name string, o RedriveOptions) (*Redriven, error) {
	r := &redrive{RedriveOptions: o, cl: cl, run: rand.Text()[:8], limits: map[string]int{},
		originals: newLogReader(cl), result: Redriven{Topics: []string{}}}
	var err error
	if r.queue, err = openDeadLetters(ctx, cl, name); err != nil {
		return &r.result, err
	}
	if o.To == r.queue.DeadLetterTopic {
		return &r.result, errors.New("cannot redrive to the dead-letter topic itself")
	}
	step := func(b letterBatch) error { return r.step(ctx, b) }
	if o.Chosen != nil {
		return &r.result, readChosenLetters(ctx, cl, r.queue, o.Chosen, step)
	}
	return &r.result, readDeadLetters(ctx, cl, r.queue, LetterID{}, o.Max, step)
}

type redrive struct {
	RedriveOptions
	cl        *kgo.Client
	run       string
	limits    map[string]int // of sendLimit
	originals *logReader
	queue     *Queue
	canHide   bool // checkCanHide has passed
	result    Redriven
}

// addressee is the queue that the records name.
func (r *redrive) addressee() string { return cmp.Or(r.ToQueue, r.queue.Name) }

// step sends the dead letters of one fetch.
func (r *redrive) step(ctx context.Context, b letterBatch) error {
	var unsent []outgoing
	via, size := route{}, 0
	for _, l := range b.letters {
		before := sharestatus.Range{From: b.From, To: l.Record.Offset}
		next := route{topic: cmp.Or(r.To, l.Topic), queue: r.addressee()}
		returns := next.topic == l.Topic || r.ToQueue != ""
		next.onlyForQueue = returns && next.queue == r.queue.Name && !r.AllReaders
		out, err := r.restore(ctx, l, next)
		if err != nil {
			return errors.Join(err, r.send(ctx, b.span, via, unsent, before))
		}
		if out.record == nil {
			if r.result.MissingCount++; len(r.result.Missing) < 100 {
				r.result.Missing = append(r.result.Missing, fmt.Sprintf("%s-%d@%d", l.Topic, l.Partition, l.Offset))
			}
			continue
		}
		full := len(unsent) == sharestatus.MaxClaimed || size+recordBytes(out.record) > r.sendLimit(ctx, next.topic)
		if len(unsent) > 0 && (full || next != via) {
			if err := r.send(ctx, b.span, via, unsent, before); err != nil {
				return err
			}
			unsent, size = nil, 0
		}
		via, unsent, size = next, append(unsent, out), size+recordBytes(out.record)
	}
	return r.send(ctx, b.span, via, unsent, b.Range)
}

func recordBytes(r *kgo.Record) int {
	const overhead = 16 // lengths and deltas
	size := overhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += overhead + len(h.Key) + len(h.Value)
	}
	return size
}

// restore returns the record to send for a dead letter, or none if its contents are gone.
func (r *redrive) restore(ctx context.Context, l DeadLetter, via route) (out outgoing, _ error) {
	// Whoever may write to the dead-letter topic must not choose what the caller reads and writes.
	consumed := slices.Contains(r.queue.Topics, l.Topic)
	if !consumed && r.To == "" && !slices.Contains(r.queue.Topics, via.topic) {
		return out, fmt.Errorf("the dead letter at offset %d of %s-%d is from topic %q, which the queue does not "+
			"consume; name another topic to send it to", l.Record.Offset, l.Record.Topic, l.Record.Partition, l.Topic)
	}
	source := l.Record
	if !l.isCopy() {
		if !consumed {
			return out, nil
		}
		if r.ToQueue != "" && via.topic != l.Topic {
			return out, errors.New(`a dead letter holds only the position of its record; use "ottla queue redrive"`)
		}
		var err error
		if source, err = r.original(ctx, l); source == nil {
			return out, err
		}
	}
	record := &kgo.Record{Partition: l.Partition, Key: slices.Clone(source.Key), Value: slices.Clone(source.Value)}
	for _, h := range source.Headers {
		if !strings.HasPrefix(h.Key, queueheader.DeadLetterPrefix) && !queueheader.IsTiming(h.Key) &&
			!queueheader.IsOfRedrive(h.Key) {
			record.Headers = append(record.Headers, kgo.RecordHeader{Key: h.Key, Value: slices.Clone(h.Value)})
		}
	}
	record.Headers = append(record.Headers, kgo.RecordHeader{Key: queueheader.RedriveGroup, Value: []byte(via.queue)})
	if r.Rewrite != nil {
		r.Rewrite(l.ID(), record)
	}
	return outgoing{l.Record.Offset, record, via.topic != l.Topic}, nil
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

// send produces the records of one route, and then marks their letters as handled.
func (r *redrive) send(
	stopping context.Context, span *letterSpan, via route, letters []outgoing, handled sharestatus.Range,
) error {
	if err := stopping.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(stopping))
	defer cancel()
	defer context.AfterFunc(stopping, func() {
		retry.Sleep(ctx, stopGrace) // it ends early with the call
		cancel()
	})()
	if via.onlyForQueue && !r.canHide {
		if err := checkCanHide(ctx, r.cl); err != nil {
			return err
		}
		r.canHide = true
	}
	if r.DryRun {
		r.count(via, len(letters), true)
		return nil
	}
	if len(letters) > 0 {
		if err := r.deliver(ctx, span, via, letters); err != nil {
			return err
		}
	}
	return span.markHandled(ctx, r.cl, handled)
}

// count adds letters that have arrived to the result.
func (r *redrive) count(via route, letters int, isOwn bool) {
	if !isOwn {
		r.result.SentBefore += int64(letters)
		return
	}
	r.result.Sent += int64(letters)
	if letters > 0 && !slices.Contains(r.result.Topics, via.topic) {
		r.result.Topics = append(r.result.Topics, via.topic)
	}
}

// ErrReachesAllReaders refuses a redrive for the queue alone during an upgrade.
var ErrReachesAllReaders = errors.New("a broker still runs a release that gives redriven records to every reader")

func checkCanHide(ctx context.Context, cl *kgo.Client) error {
	cluster, err := kadm.NewClient(cl).BrokerMetadata(ctx)
	for _, broker := range cluster.Brokers {
		if isOld, err := admin.PredatesLevel(ctx, cl.Broker(int(broker.NodeID)), record.LevelOfSafeDefaults); isOld {
			return ErrReachesAllReaders
		} else if err != nil {
			return err
		}
	}
	return admin.Cannot("list the brokers", err, "")
}

// sendLimit is how many bytes of records are sent to a topic at once: few enough to fit in one batch.
// A larger record goes alone, so that its neighbours are sent even if the topic refuses it.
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
