package iceberg

import (
	"context"
	"crypto/md5"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/export"
	"ottla/internal/iceberg/table"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/prefix"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

const worldSize = 3 // brokers, and partitions

// stuckBroker answers no call.
const stuckBroker = worldSize

var (
	worldTopic  = protocol.TopicID{1, 15: 7}
	errInjected = errors.New("injected failure")
)

// world is real services in a bubble, around a modelled controller, logs and network.
type world struct {
	*testing.T
	store         table.Store
	memory        *buckettest.Memory
	external      Catalog       // for the next restart
	fileBytes     int64         // likewise
	registered    chan struct{} // likewise
	spare         func() int64  // likewise
	deleteDelayMs atomic.Int64
	valueSchema   atomic.Pointer[api.Schema] // the latest of the topic's subject
	stuckCalls    atomic.Int64
	pending       sync.WaitGroup // swaps on their way

	mu       sync.Mutex
	rng      *rand.Rand
	faultPct int
	image    *image.Image // the controller's
	services [worldSize]*Service
	batches  [worldSize][]storedBatch
	ends     [worldSize]protocol.Offset
	events   map[string]int
}

type storedBatch struct {
	header  batch.Header
	bytes   []byte
	visible bool
}

func newWorld(t *testing.T, seed uint64) *world { return newWorldAt(t, seed, record.LevelOfCustody) }

func (w *world) setLevel(level int16) {
	w.apply(record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(level)}))
}

func newWorldAt(t *testing.T, seed uint64, level int16) *world {
	w := &world{
		T: t, memory: buckettest.NewMemory(), rng: rand.New(rand.NewPCG(seed, 0)), image: image.Empty(),
		events: map[string]int{}, fileBytes: 16 << 10, registered: make(chan struct{}),
	}
	close(w.registered)
	w.store = table.Store{Bucket: w.memory, URL: "s3://b"}
	hook := func(ctx context.Context, _ buckettest.Call) error { return w.hazard(ctx, 10) }
	w.memory.Before(hook)
	w.memory.After(hook)
	w.setLevel(level)
	w.apply(record.Of(&record.Topic{Name: "t", Id: worldTopic[:]}))
	for i := range int32(worldSize) {
		broker := image.Broker{ID: protocol.BrokerID(i), Endpoints: []image.Endpoint{{}}}
		w.apply(record.Of(broker.Registration()), record.Of(&record.Partition{
			TopicId: worldTopic[:], Partition: i, Replicas: []int32{0, 1, 2}, Isr: []int32{0, 1, 2}, Leader: i,
			Directories: make([]byte, 48),
		}))
	}
	w.setMode(config.TableKeyValue)
	for i := range worldSize {
		w.restart(i)
	}
	t.Cleanup(func() {
		for _, s := range w.services {
			s.Close()
		}
		w.pending.Wait()
	})
	return w
}

func (w *world) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// locked returns the result of f, which runs under w.mu.
func locked[T any](w *world, f func() T) T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return f()
}

func (w *world) draw(n int) int { return locked(w, func() int { return w.rng.IntN(n) }) }

type auditKey struct{}

// hazard takes some time, and fails with the fault rate divided by rarity. It spares the audit.
func (w *world) hazard(ctx context.Context, rarity int) error {
	if ctx.Value(auditKey{}) != nil {
		return nil
	}
	time.Sleep(time.Duration(w.draw(3e6)))
	if w.draw(100*rarity) < locked(w, func() int { return w.faultPct }) {
		return errInjected
	}
	return ctx.Err()
}

func (w *world) setFaults(percent int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.faultPct = percent
}

func (w *world) apply(records ...*record.Record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.image, _ = w.image.Apply(w.image.Offset()+1, 1, records)
}

func (w *world) register(jsonSchema string) {
	w.valueSchema.Store(&api.Schema{
		Subject: "t-value", Version: 1, ID: new(int32(1)), GUID: md5.Sum([]byte(jsonSchema)),
		Content: api.Content{Type: schema.JSON, Text: jsonSchema},
	})
}

func (w *world) serveSchema(_ context.Context, r api.Request) (api.Response, error) {
	latest := w.valueSchema.Load()
	if latest == nil || r.Target != "/subjects/t-value/versions/latest" {
		return api.Response{Status: http.StatusNotFound}, nil
	}
	body, err := json.Marshal(latest)
	return api.Response{Status: http.StatusOK, Body: body}, err
}

func (w *world) setMode(mode string) { w.setConfig(config.IcebergMode, mode) }

func (w *world) setConfig(name, value string) {
	w.apply(record.Of(&record.Config{
		ResourceType: int32(config.Topic), ResourceName: "t", Name: name, Value: &value,
	}))
}

// inform gives a broker the controller's metadata. Until then it may take itself for the committer.
func (w *world) inform(broker int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.services[broker]
	s.Apply(w.image, image.Diff(s.image.Load(), w.image))
}

func (w *world) service(broker int) *Service {
	return locked(w, func() *Service { return w.services[broker] })
}

func (w *world) restart(broker int) {
	if old := w.service(broker); old != nil {
		old.Close()
	}
	s := New(Options{
		Options: export.Options{
			Bucket: w.memory, Owner: prefix.Fixed(1), Schemas: columns.NewSchemas(w.serveSchema, 1<<20, false),
			Jobs: 1, FileBytes: w.fileBytes,
			Leader: func(_ protocol.TopicID, p int32) (export.Log, error) { return worldLog{w, p}, nil },
		},
		Registered: w.registered,
		Broker:     protocol.BrokerID(broker), StoreURL: w.store.URL, Logger: slog.New(slog.DiscardHandler),
		External: w.external, Spare: w.spare,
		Settings: func(*image.Image) config.Values {
			return config.Values{Static: map[string]string{
				"ottla.iceberg.commit.interval.ms": "500", "ottla.iceberg.snapshot.retention.ms": "3000",
				"ottla.storage.delete.delay.ms": fmt.Sprint(w.deleteDelayMs.Load()),
			}}
		},
		Refresh: func(context.Context) error {
			w.inform(broker)
			return nil
		},
		Submit: func(ctx context.Context, c state.Change) error { return w.submit(ctx, broker, c) },
		Call: func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
			if to == stuckBroker {
				w.stuckCalls.Add(1)
				<-ctx.Done()
				return nil, ctx.Err()
			}
			resp, err := w.service(int(to)).Serve(ctx, request)
			return resp, errors.Join(err, w.hazard(ctx, 1))
		},
	})
	w.mu.Lock()
	w.services[broker] = s
	w.mu.Unlock()
	w.inform(broker)
}

func (w *world) submit(ctx context.Context, broker int, c state.Change) error {
	if err := w.hazard(ctx, 1); err != nil {
		delay := time.Duration(w.draw(1e9))
		w.pending.Go(func() {
			time.Sleep(delay)
			w.decide(c, "unanswered")
		})
		return err
	}
	defer w.inform(broker)
	if !w.decide(c, "answered") {
		return errors.New("the table has changed")
	}
	return nil
}

func (w *world) decide(c state.Change, kind string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if t := w.image.Table(c.ID); t != nil && t.Version != c.Version {
		w.events[kind+" and refused"]++
		return false
	}
	w.events[kind+" and applied"]++
	r := record.Of(&record.TableRemoval{TopicId: c.ID[:]})
	if c.Next != nil {
		r = image.TableRecord(c.Next)
	}
	w.image, _ = w.image.Apply(w.image.Offset()+1, 1, []*record.Record{r})
	return true
}

// append adds a batch after a gap, and returns its first offset.
func (w *world) append(partition, gap int, b *batch.Builder, visible bool, alter func([]byte)) protocol.Offset {
	w.mu.Lock()
	defer w.mu.Unlock()
	b.BaseOffset, b.LeaderEpoch = w.ends[partition]+protocol.Offset(gap), 0
	stored := storedBatch{bytes: b.Build(nil), visible: visible}
	w.check(batch.ParseHeader(stored.bytes, &stored.header))
	if alter != nil {
		alter(stored.bytes)
	}
	w.batches[partition], w.ends[partition] = append(w.batches[partition], stored), stored.header.NextOffset()
	return b.BaseOffset
}

type worldLog struct {
	w         *world
	partition int32
}

func (l worldLog) Offsets() (log.Offsets, error) {
	end := locked(l.w, func() protocol.Offset { return l.w.ends[l.partition] })
	return log.Offsets{HighWatermark: end, LastStable: end, LogEnd: end}, nil
}

func (l worldLog) EpochEnd(protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset, error) {
	o, err := l.Offsets()
	return 0, o.LogEnd, err
}

func (worldLog) Mirrored() bool { return false }

func (worldLog) HoldsRetention() bool { return false }

func (l worldLog) Scan(ctx context.Context, from, to protocol.Offset, f func(batch.Header, []byte, bool) bool) error {
	for _, b := range locked(l.w, func() []storedBatch { return slices.Clip(l.w.batches[l.partition]) }) {
		if b.header.NextOffset() > from && b.header.BaseOffset < to {
			if err := l.w.hazard(ctx, 2); err != nil || !f(b.header, b.bytes, b.visible) {
				return err
			}
		}
	}
	return nil
}
