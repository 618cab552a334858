package journal

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/prefix"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

const catalogTopic = "__ottla_objects"

var (
	catalogShard = protocol.TopicIDPartition{ID: protocol.TopicID{1}}
	offsetsShard = protocol.TopicIDPartition{ID: protocol.TopicID{2}}
	orders       = protocol.TopicIDPartition{ID: protocol.TopicID{3}}
	errStore     = errors.New("the store is down")
)

// cluster is the metadata and the logs that the journals of a test share. It implements Broker.
type cluster struct {
	t         *testing.T
	store     *buckettest.Memory
	retention time.Duration

	mu   sync.Mutex
	img  *image.Image
	logs map[protocol.TopicIDPartition]*memoryLog
}

// newCluster has the brokers 1 and 2, and three partitions that broker 1 leads.
func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, store: buckettest.NewMemory(), retention: 24 * time.Hour, img: image.Empty(),
		logs: map[protocol.TopicIDPartition]*memoryLog{}}
	c.apply(record.Of(&record.Cluster{Id: "cluster"}), registration(1, 1), registration(2, 2), image.CatalogMark())
	for name, p := range map[string]protocol.TopicIDPartition{
		catalogTopic: catalogShard, "__consumer_offsets": offsetsShard, "orders": orders,
	} {
		c.apply(record.Of(&record.Topic{Name: name, Id: p.ID[:]}), record.Of(&record.Partition{
			TopicId: p.ID[:], Replicas: []int32{1, 2}, Directories: make([]byte, 32), Isr: []int32{1, 2}, Leader: 1,
		}))
		c.logs[p] = &memoryLog{}
	}
	return c
}

func registration(id int32, incarnation byte) *record.Record {
	return record.Of(&record.BrokerRegistration{
		Id: id, IncarnationId: append([]byte{incarnation}, make([]byte, 15)...),
		Endpoints: []*record.Endpoint{{Name: "PLAINTEXT", Host: "broker"}},
	})
}

func (c *cluster) apply(records ...*record.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.img, _ = c.img.Apply(c.img.Offset()+1, 1, records)
}

func (c *cluster) elect(p protocol.TopicIDPartition, leader int32) {
	c.apply(record.Of(&record.PartitionChange{TopicId: p.ID[:], Leader: &leader}))
	l := c.logs[p]
	l.since, l.epochStart = c.img.Partition(p.ID, 0).LeaderEpoch, l.end
}

func (c *cluster) Image() *image.Image {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.img
}

func (c *cluster) Leadership(p protocol.TopicIDPartition, _ protocol.LeaderEpoch) (Log, error) {
	return c.logs[p], nil
}

func (c *cluster) DeleteRetention(protocol.TopicIDPartition) (time.Duration, error) {
	return c.retention, nil
}

func (c *cluster) journal(id protocol.BrokerID) *Journal {
	return New(Options{
		Bucket: c.store, Owner: prefix.Fixed(1), Broker: c, BrokerID: id, Incarnation: protocol.ID{byte(id)},
		Interval: func() time.Duration { return 10 * time.Second }, Logger: slog.New(slog.DiscardHandler),
	})
}

func (c *cluster) round(j *Journal) {
	c.t.Helper()
	if err := j.round(c.t.Context(), false); err != nil {
		c.t.Fatal(err)
	}
}

// objects returns the keys of the journal objects, without images and heartbeats.
func (c *cluster) objects() []string {
	return slices.DeleteFunc(c.store.Keys(sessionsPrefix),
		func(key string) bool { return !strings.HasSuffix(key, ".journal") })
}

func (c *cluster) view() *View {
	c.t.Helper()
	v, err := Open(c.t.Context(), c.store)
	if err != nil {
		c.t.Fatal(err)
	}
	return v
}

// restored returns the keys of the records that a restore would replay, and its problems.
func (c *cluster) restored(p protocol.TopicIDPartition) (keys string, problems []string) {
	c.t.Helper()
	v, all := c.view(), []string{}
	if _, err := v.Metadata(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	err := v.Replay(c.t.Context(), map[protocol.TopicIDPartition]string{p: "shard"},
		func(_ protocol.TopicIDPartition, _ *batch.Header, b []byte) error {
			return batch.Visit(b, 1<<20, func(r *batch.Record) bool {
				all = append(all, string(r.Key))
				return true
			})
		})
	if err != nil {
		c.t.Fatal(err)
	}
	return strings.Join(all, " "), v.Problems
}

func (c *cluster) expect(p protocol.TopicIDPartition, want string) {
	c.t.Helper()
	if got, problems := c.restored(p); got != want || len(problems) > 0 {
		c.t.Fatalf("a restore has %q with the problems %q, want %q", got, problems, want)
	}
}

// memoryLog has one record in each batch.
type memoryLog struct {
	batches                      map[protocol.Offset][]byte
	start, high, end, epochStart protocol.Offset
	since                        protocol.LeaderEpoch
	unused                       bool // until Offsets loads it
	checkpoint, tiered           protocol.Offset
	readErr                      error // of ReadUnresolved
}

func (l *memoryLog) Unused() (protocol.Offset, bool) { return l.checkpoint, l.unused }

func (l *memoryLog) append(keys ...string) {
	if l.batches == nil {
		l.batches = map[protocol.Offset][]byte{}
	}
	for _, key := range keys {
		b := batch.NewBuilder()
		b.BaseOffset, b.LeaderEpoch = l.end, l.since
		b.Add(0, []byte(key), []byte("value"))
		l.batches[l.end] = b.Build(nil)
		l.end++
	}
}

func (l *memoryLog) commit(keys ...string) {
	l.append(keys...)
	l.high = l.end
}

func (l *memoryLog) Offsets() (log.Offsets, error) {
	l.unused = false
	return log.Offsets{
		LogStart: l.start, HighWatermark: l.high, LogEnd: l.end, FirstEpoch: l.since, EpochStart: l.epochStart,
	}, nil
}

func (l *memoryLog) Read(from protocol.Offset, buf []byte) ([]byte, error) {
	if from < l.start {
		return nil, fmt.Errorf("offset %d is out of range", from)
	}
	limit := cap(buf)
	for buf = buf[:0]; from < l.end && (len(buf) == 0 || len(buf)+len(l.batches[from]) <= limit); from++ {
		buf = append(buf, l.batches[from]...)
	}
	return buf, nil
}
