package write

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/ingest/intake"
	"ottla/internal/ingest/produce"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/prefix"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	putTime = 100 * time.Millisecond
	linger  = 250 * time.Millisecond
	memory  = 1 << 20
)

var topicID = protocol.TopicID{1}

// rig has three brokers. Clients write to broker 0. Broker 1 leads partitions 0 and 2, and broker 2 partition 1.
type rig struct {
	*testing.T
	img        atomic.Pointer[image.Image]
	bucket     *buckettest.Memory
	writers    [3]*Writer
	partitions [3]partition
	enlisted   chan func([]error)
	intercept  atomic.Pointer[func(to protocol.BrokerID, message []byte) error]
	disowned   atomic.Bool
}

// partition accepts any sequence, as a log does from an unknown producer.
type partition struct {
	mu        sync.Mutex
	pointers  [][]byte
	refusal   error // of the next append
	stalled   bool
	forgetful bool // it knows no producer while it is empty
	since     protocol.LeaderEpoch
	waiters   purgatory.List
}

func (p *partition) StartVerification(*batch.Header) (log.Guard, error) { return 1, nil }
func (p *partition) Offsets() log.Offsets                               { return log.Offsets{FirstEpoch: p.since} }
func (p *partition) Waiters() *purgatory.List                           { return &p.waiters }

func (p *partition) KnowsProducer(protocol.ProducerID) bool {
	return !p.forgetful || len(p.pointers) > 0
}

func (p *partition) Append(b []byte, _ int16, _ log.AppendOptions, info *log.AppendInfo) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err, p.refusal = p.refusal, nil; err != nil {
		return err
	}
	p.pointers = append(p.pointers, slices.Clone(b))
	if info.NextOffset = protocol.Offset(len(p.pointers)); !p.stalled {
		p.waiters.Advance(info.NextOffset, 0)
	}
	return nil
}

// withRig runs a test, which must leave no batch unanswered, and checks that the writer keeps nothing.
func withRig(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, bucket: buckettest.NewMemory(), enlisted: make(chan func([]error), 10)}
		r.setLeaders(1, 2, 1)
		r.setPutTimes()
		for id := range protocol.BrokerID(3) {
			r.writers[id] = New(r.options(id))
			go r.writers[id].Run(t.Context())
		}
		test(r)
		time.Sleep(time.Hour)
		synctest.Wait()
		for id, w := range r.writers {
			a := w.admission
			kept := a.batches + len(a.pending) + len(a.attempts) + len(w.routes.lanes) + len(w.routes.sent)
			kept += len(w.retries.last)
			if kept+len(a.held) > 0 || a.overhead != 0 || a.memory.Held() != 0 || !w.Step(t.Context(), time.Now()).IsZero() {
				t.Errorf("broker %d is not idle: %+v, %+v", id, a, w.routes)
			}
		}
	})
}

func (r *rig) options(id protocol.BrokerID) Options {
	return Options{
		Broker: id, Bucket: r.bucket, Owner: r, Image: r.img.Load, MemoryBytes: memory, FirstSerial: uint64(id) << 32,
		Settings: func() config.Values { return config.Values{} }, Logger: slog.New(slog.DiscardHandler),
		Cache:  func(_ batch.SharedObject, _ []byte, release func()) { release() },
		Leader: func(_ protocol.TopicID, index int32) (Partition, error) { return &r.partitions[index], nil },
		Enlist: func(_ Enlistment, done func([]error)) { r.enlisted <- done },
		Call: func(_ context.Context, to protocol.BrokerID, message []byte) error {
			if intercept := r.intercept.Load(); intercept != nil {
				if err := (*intercept)(to, message); err != nil {
					return err
				}
			}
			return r.writers[to].Serve(message)
		},
	}
}

func (r *rig) Confirm(ctx context.Context) (prefix.Generation, error) { return r.Generation(ctx) }

func (r *rig) Generation(context.Context) (prefix.Generation, error) {
	if r.disowned.Load() {
		return 0, prefix.ErrForeign
	}
	return 1, nil
}

func (r *rig) setLeaders(leaders ...int32) {
	records := append(image.Empty().StorageEpochRecords(7), record.Of(&record.Topic{Name: "t", Id: topicID[:]}),
		record.Of(&record.Config{ResourceType: int32(config.Broker), Name: config.StorageID, Value: new("id")}))
	for i, leader := range leaders {
		records = append(records, record.Of(&record.Partition{
			TopicId: topicID[:], Partition: int32(i), Replicas: []int32{leader}, Directories: make([]byte, 16),
			Isr: []int32{leader}, Leader: leader,
		}))
	}
	img, _ := image.Empty().Apply(1, 1, records)
	r.img.Store(img)
}

// setPutTimes sets how long the next PUTs take. One with a negative time fails after it.
func (r *rig) setPutTimes(times ...time.Duration) {
	var puts atomic.Int64
	r.bucket.Before(func(ctx context.Context, _ buckettest.Call) (err error) {
		d := putTime
		if i := int(puts.Add(1)) - 1; i < len(times) {
			d = times[i]
		}
		if d < 0 {
			err = errors.New("store.example refuses connections")
		}
		select {
		case <-time.After(d.Abs()):
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

// loseNextCall makes the next call to a broker time out, and yields its message.
func (r *rig) loseNextCall(broker protocol.BrokerID) <-chan []byte {
	lost := make(chan []byte, 1)
	r.intercept.Store(new(func(to protocol.BrokerID, message []byte) error {
		if to != broker {
			return nil
		}
		r.intercept.Store(nil)
		lost <- message
		time.Sleep(time.Second)
		return context.DeadlineExceeded
	}))
	return lost
}

func (r *rig) batch(index int32, sequence protocol.Sequence, options ...func(*batch.Builder)) intake.Batch {
	builder := batch.NewBuilder()
	builder.ProducerID, builder.ProducerEpoch, builder.BaseSequence = 1, 0, sequence
	builder.Add(0, nil, []byte("value"))
	for _, option := range options {
		option(builder)
	}
	b := intake.Batch{Partition: protocol.TopicIDPartition{ID: topicID, Partition: index}, Records: builder.Build(nil)}
	r.check(batch.ParseHeader(b.Records, &b.Header))
	return b
}

func large(b *batch.Builder)         { b.Add(0, nil, make([]byte, memory/4)) }
func transactional(b *batch.Builder) { b.Transactional, b.ProducerID = true, 2 }

// send submits a batch as a connection does, and yields its answer.
func (r *rig) send(index int32, sequence protocol.Sequence, options ...func(*batch.Builder)) <-chan error {
	b, answer := r.batch(index, sequence, options...), make(chan error, 1)
	b.Done = func(result produce.Result) { answer <- result.Err }
	wait, err := r.writers[0].Submit(b)
	for ; wait != nil; wait, err = r.writers[0].Submit(b) {
		<-wait
	}
	if err != nil {
		answer <- err
	}
	synctest.Wait()
	return answer
}

func (r *rig) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) expect(want error, answers ...<-chan error) {
	r.Helper()
	for i, answer := range answers {
		if err := <-answer; !errors.Is(err, want) {
			r.Fatalf("answer %d is %v, want %v", i, err, want)
		}
	}
}

func (r *rig) expectAfter(d time.Duration, want error, answers ...<-chan error) {
	r.Helper()
	began := time.Now()
	if r.expect(want, answers...); time.Since(began) != d {
		r.Fatalf("the answers took %v, want %v", time.Since(began), d)
	}
}

func (r *rig) resolve(stored []byte) (batch.Pointer, []byte) {
	r.Helper()
	p, err := batch.ParsePointer(stored)
	r.check(err)
	b := slices.Clone(r.bucket.Bytes(shared.Key(p.Object))[p.Position:][:p.Size])
	r.check(batch.Resolve(b, stored))
	return p, b
}

// expectLog follows a partition's pointers.
func (r *rig) expectLog(index int, want ...protocol.Sequence) {
	r.Helper()
	synctest.Wait()
	var got []protocol.Sequence
	for _, stored := range r.partitions[index].pointers {
		var h batch.Header
		_, b := r.resolve(stored)
		r.check(batch.ParseHeader(b, &h))
		got = append(got, h.BaseSequence)
	}
	if !slices.Equal(got, want) {
		r.Fatalf("partition %d has the sequences %v, want %v", index, got, want)
	}
}

func (r *rig) expectHeld(broker protocol.BrokerID, b intake.Batch, want bool) {
	r.Helper()
	if got := r.writers[broker].Holds(b.Partition, b.Header.Identity()); got != want {
		r.Errorf("broker %d holds the batch: %v, want %v", broker, got, want)
	}
}
