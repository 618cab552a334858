package send

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/ingest"
	"ottla/internal/queue/sqs/api"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/protocol"
)

// fakeLog keeps each record as a batch of its own.
type fakeLog struct {
	mu         sync.Mutex
	batches    [][]byte
	timestamps []int64
	arrivals   []int64
	offsets    log.Offsets
	waiters    purgatory.List
	stalled    bool    // appends are not committed
	appendErrs []error // of the next appends
	readErr    error
}

func (l *fakeLog) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
	if l.offsets.LogEnd = protocol.Offset(len(l.batches)); !l.stalled {
		l.offsets.HighWatermark = l.offsets.LogEnd
	}
	l.waiters.Advance(l.offsets.HighWatermark, 0)
}

// elect starts another leadership, with the first records of the log.
func (l *fakeLog) elect(records int) {
	l.change(func() {
		l.offsets.FirstEpoch++
		l.batches, l.timestamps, l.arrivals = l.batches[:records], l.timestamps[:records], l.arrivals[:records]
		l.waiters.Fail()
	})
}

func (l *fakeLog) add(timestampMs int64, o api.Outgoing) {
	b := batchOf([]*message{newMessage(o)}, timestampMs)
	batch.Place(b, protocol.Offset(len(l.batches)), 0)
	l.batches, l.timestamps = append(l.batches, b), append(l.timestamps, timestampMs)
	l.arrivals = append(l.arrivals, time.Now().UnixMilli())
}

func (*fakeLog) Upload(context.Context, func() []byte) ([]byte, error) { return nil, nil }

func (l *fakeLog) Await(ctx context.Context, since protocol.LeaderEpoch, offset protocol.Offset) error {
	return ingest.AwaitCommit(ctx, purgatory.New(), l, since, offset)
}

func (l *fakeLog) Append(_ context.Context, _ []byte, build func() []byte) (base protocol.Offset, err error) {
	l.change(func() {
		if base = l.offsets.LogEnd; len(l.appendErrs) > 0 {
			if err, l.appendErrs = l.appendErrs[0], l.appendErrs[1:]; err != nil {
				return
			}
		}
		err = batch.Visit(build(), maxBatchBytes, func(r *batch.Record) bool {
			o := api.Outgoing{Key: r.Key, Value: r.Value}
			for name, value := range r.Headers.All() {
				o = with(o, string(name), string(value))
			}
			l.add(r.Timestamp, o)
			return true
		})
	})
	return base, err
}

func (l *fakeLog) Read(from protocol.Offset, _ []byte) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.batches[from], l.readErr
}

func (l *fakeLog) Offsets() log.Offsets {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.offsets
}

func (l *fakeLog) OffsetForTimestamp(ms int64, _ int8) (found log.TimestampOffset, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.IndexFunc(l.timestamps[:l.offsets.HighWatermark], func(t int64) bool { return t >= ms })
	if at < 0 && l.stalled {
		err = kerr.OffsetNotAvailable
	}
	return log.TimestampOffset{Offset: protocol.Offset(at)}, err
}

func (l *fakeLog) OffsetForArrival(ms int64) (protocol.Offset, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, _ := slices.BinarySearch(l.arrivals[:l.offsets.HighWatermark], ms+1)
	return protocol.Offset(at), nil
}

func (l *fakeLog) Waiters() *purgatory.List { return &l.waiters }

// cluster has a FIFO queue of one partition, to whose leader another broker sends.
type cluster struct {
	*testing.T
	log             *fakeLog
	queue           api.Queue
	gateway, leader *Sender
}

func inCluster(t *testing.T, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{T: t, log: &fakeLog{}, queue: api.Queue{FIFO: true}}
		topic := &image.Topic{Partitions: []image.Partition{{Leader: 1}}}
		o := Options{
			MaxDeduplicationIDs: 100, Topic: func(protocol.TopicID) *image.Topic { return topic },
			Leader: func(protocol.TopicIDPartition) (Log, error) { return c.log, nil },
			Call: func(ctx context.Context, _ protocol.BrokerID, b []byte) ([]byte, error) {
				return c.leader.Serve(ctx, b)
			},
		}
		c.gateway = New(o)
		o.Broker = 1
		c.leader = New(o)
		defer c.leader.Close()
		test(c)
	})
}

func with(o api.Outgoing, name, value string) api.Outgoing {
	o.Headers = append(o.Headers, kmsg.Header{Key: name, Value: []byte(value)})
	return o
}

func inGroup(group, deduplicationID string) api.Outgoing {
	o := with(api.Outgoing{Key: []byte(group)}, api.IDHeader, messageID{1}.String())
	return with(o, api.DeduplicationHeader, deduplicationID)
}

func job(deduplicationID string) api.Outgoing { return inGroup("g", deduplicationID) }

// stored returns the record that a send of job(deduplicationID) would leave.
func (c *cluster) stored(deduplicationID string) api.Outgoing {
	m := newMessage(job(deduplicationID))
	m.setFingerprint(&c.queue)
	return m.Outgoing
}

// expect sends messages. An outcome is an offset, "=" and the offset of an original, or the name of an error.
func (c *cluster) expect(want string, messages ...api.Outgoing) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 10*time.Second)
	defer cancel()
	var outcomes []any
	for _, s := range c.gateway.Send(ctx, &c.queue, messages) {
		switch {
		case s.Err != nil:
			outcomes = append(outcomes, kerr.TypedErrorForCode(protocol.ErrorCode(s.Err)).Message)
		case s.OriginalID != "":
			outcomes = append(outcomes, fmt.Sprint("=", s.Offset))
		default:
			outcomes = append(outcomes, s.Offset)
		}
	}
	if got := fmt.Sprint(outcomes); got != "["+want+"]" {
		c.Errorf("got %s, want [%s]", got, want)
	}
}
