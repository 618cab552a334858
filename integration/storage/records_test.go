//go:build storage

package storage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
	"ottla/integration/seaweed"
	"ottla/internal/storage/object"
)

// tiered are the configs of a topic whose records leave the local disks after a second.
var tiered = []string{"remote.storage.enable=true", "local.retention.ms=1000"}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(c.Addresses()...), kgo.Dialer(seaweed.Dial), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.FetchMaxWait(200 * time.Millisecond),
	}, opts...)...)
	need(c.t, err)
	c.t.Cleanup(cl.Close)
	return cl
}

// admin returns a new client, because kadm answers from cached metadata.
func (c *cluster) admin() *kadm.Client { return kadm.NewClient(c.client()) }

// create creates a topic with a replica on every node. Each config is KEY=VALUE.
func (c *cluster) create(topic string, partitions int, configs ...string) {
	c.t.Helper()
	args := []string{"topic", "create", topic, "-p", fmt.Sprint(partitions), "-r", fmt.Sprint(len(c.Nodes))}
	for _, config := range configs {
		args = append(args, "--config", config)
	}
	c.Ottla(args...)
}

func (c *cluster) describe(topic string) kadm.TopicDetail {
	c.t.Helper()
	adm := c.admin()
	defer adm.Close()
	topics, err := adm.ListTopics(patient(c.t), topic)
	need(c.t, errors.Join(err, topics.Error()))
	return topics[topic]
}

func (c *cluster) leader(topic string) *process.Node {
	return c.Nodes[c.describe(topic).Partitions[0].Leader-1]
}

// keyPrefix begins the keys of a topic's objects.
func (c *cluster) keyPrefix(topic string) string {
	return object.TopicPrefix([16]byte(c.describe(topic).ID))
}

type listing func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)

var (
	earliest      listing = (*kadm.Client).ListStartOffsets
	earliestLocal listing = (*kadm.Client).ListLocalLogStartOffsets
	latest        listing = (*kadm.Client).ListEndOffsets
)

// offsets returns an offset for each partition of a topic. It waits for leaders.
func (c *cluster) offsets(list listing, topic string) []int64 {
	c.t.Helper()
	adm := c.admin()
	defer adm.Close()
	var listed kadm.ListedOffsets
	await(c.t, func() (err error) {
		listed, err = list(adm, patient(c.t), topic)
		return errors.Join(err, listed.Error())
	})
	offsets := make([]int64, len(listed[topic]))
	listed.Each(func(o kadm.ListedOffset) { offsets[o.Partition] = o.Offset })
	return offsets
}

func (c *cluster) awaitOffsets(list listing, topic string, want ...int64) {
	c.t.Helper()
	await(c.t, func() error {
		if got := c.offsets(list, topic); !slices.Equal(got, want) {
			return fmt.Errorf("the offsets of %s are %v, want %v", topic, got, want)
		}
		return nil
	})
}

// firstSegment returns the lowest base offset among the segment files of a replica.
func firstSegment(n *process.Node, topic string, partition int) (int64, error) {
	entries, err := os.ReadDir(filepath.Join(n.Data, fmt.Sprint(topic, "-", partition)))
	if err != nil {
		return 0, err
	}
	for _, e := range entries { // sorted, and the names have leading zeros
		if base, ok := strings.CutSuffix(e.Name(), ".log"); ok {
			return strconv.ParseInt(base, 10, 64)
		}
	}
	return 0, fmt.Errorf("node %d has no segment of %s-%d", n.NodeID, topic, partition)
}

// awaitOnlyInStore waits until no node's disk has a record of the topic.
func (c *cluster) awaitOnlyInStore(topic string) {
	c.t.Helper()
	ends := c.offsets(latest, topic)
	c.awaitOffsets(earliestLocal, topic, ends...)
	await(c.t, func() error {
		for _, n := range c.Nodes {
			for p, end := range ends {
				if first, err := firstSegment(n, topic, p); err != nil || first != end {
					return fmt.Errorf("%s-%d begins at %d on node %d, want %d: %v", topic, p, first, n.NodeID, end, err)
				}
			}
		}
		return nil
	})
}

// numbered returns the value that belongs at an offset of a topic that fill or a load writes.
func numbered(partition int32, offset int64) string {
	return fmt.Sprintf("%d-%d-%s", partition, offset, strings.Repeat("x", 200))
}

// fill writes the numbered records from one offset up to another.
func (c *cluster) fill(cl *kgo.Client, topic string, partition int32, from, to int64) {
	c.t.Helper()
	var records []*kgo.Record
	for o := from; o < to; o++ {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(numbered(partition, o))})
	}
	need(c.t, cl.ProduceSync(patient(c.t), records...).FirstErr())
	for _, r := range records {
		checkNumbered(c.t, r)
	}
}

func checkNumbered(t *testing.T, r *kgo.Record) {
	t.Helper()
	if string(r.Value) != numbered(r.Partition, r.Offset) {
		t.Fatalf("%s-%d has %.20s at offset %d", r.Topic, r.Partition, r.Value, r.Offset)
	}
}

// poll returns the next count records of a consumer.
func poll(t *testing.T, cl *kgo.Client, count int) (records []*kgo.Record) {
	t.Helper()
	for ctx := patient(t); len(records) < count; {
		fetches := cl.PollRecords(ctx, count-len(records))
		fetches.EachError(func(_ string, _ int32, err error) {
			if _, rejoins := errors.AsType[*kgo.ErrGroupSession](err); !rejoins { // as it does after an outage
				t.Fatalf("after %d of %d records: %v", len(records), count, err)
			}
		})
		records = append(records, fetches.Records()...)
	}
	return records
}

// expectNext wants a consumer's next records to be the numbered ones from one offset up to another.
func expectNext(t *testing.T, cl *kgo.Client, from, to int64) []*kgo.Record {
	t.Helper()
	records := poll(t, cl, int(to-from))
	for i, r := range records {
		if checkNumbered(t, r); r.Offset != from+int64(i) {
			t.Fatalf("%s delivers offset %d, want %d", r.Topic, r.Offset, from+int64(i))
		}
	}
	return records
}

// consumer reads one partition, and fails if the offset is out of range.
func (c *cluster) consumer(topic string, partition int32, from int64, opts ...kgo.Opt) *kgo.Client {
	return c.client(append(opts, kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(from)}}))...)
}

// expect wants a partition to have the numbered records from one offset up to another, and no others.
func (c *cluster) expect(topic string, partition int32, from, to int64) {
	c.t.Helper()
	start, end := c.offsets(earliest, topic)[partition], c.offsets(latest, topic)[partition]
	if start != from || end != to {
		c.t.Fatalf("%s-%d has the offsets from %d up to %d, want %d and %d", topic, partition, start, end, from, to)
	}
	cl := c.consumer(topic, partition, from)
	defer cl.Close()
	expectNext(c.t, cl, from, to)
}

// read returns the records of a topic from offset 0 on, by partition and offset.
func (c *cluster) read(topic string, isolation kgo.IsolationLevel) (records []*kgo.Record) {
	c.t.Helper()
	for p, end := range c.offsets(latest, topic) {
		cl := c.consumer(topic, int32(p), 0, kgo.FetchIsolationLevel(isolation), kgo.KeepControlRecords())
		for next := int64(0); next < end; {
			r := poll(c.t, cl, 1)[0]
			if next = r.Offset + 1; !r.Attrs.IsControl() {
				records = append(records, r)
			}
		}
		cl.Close()
	}
	return records
}

// worker returns a consumer of a queue that acquires only as many jobs at a time as it is told.
func (c *cluster) worker(queue, topic string, atOnce int32, opts ...kgo.Opt) *kgo.Client {
	return c.client(append(opts, kgo.ShareGroup(queue), kgo.ConsumeTopics(topic), kgo.ShareMaxRecords(atOnce),
		kgo.ShareMaxRecordsStrict())...)
}

func accept(t *testing.T, cl *kgo.Client, records []*kgo.Record) {
	t.Helper()
	for _, r := range records {
		r.Ack(kgo.AckAccept)
	}
	need(t, cl.FlushAcks(patient(t)))
}

// load writes numbered records to the first partition of some topics until it is stopped.
type load struct {
	stop func() // returns once the last round has been acknowledged

	mu    sync.Mutex
	acked []time.Time // when each offset had been acknowledged in all topics
}

// startLoad also commits the offset after each round for the group "load". The load ends quietly if cl is closed.
func (c *cluster) startLoad(cl *kgo.Client, topics ...string) *load {
	stopping, stopped := make(chan struct{}), make(chan struct{})
	l := &load{stop: sync.OnceFunc(func() {
		close(stopping)
		<-stopped
	})}
	c.t.Cleanup(l.stop)
	go func() {
		defer close(stopped)
		for ctx := c.t.Context(); ; {
			if err := l.round(ctx, cl, topics); err != nil {
				if !errors.Is(err, kgo.ErrClientClosed) && ctx.Err() == nil {
					c.t.Errorf("the load has failed: %v", err)
				}
				return
			}
			select {
			case <-stopping:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	}()
	return l
}

func (l *load) round(ctx context.Context, cl *kgo.Client, topics []string) error {
	offset := l.count()
	var records []*kgo.Record
	var positions kadm.Offsets
	for _, topic := range topics {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(numbered(0, offset))})
		positions.AddOffset(topic, 0, offset+1, -1)
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	l.mu.Lock()
	l.acked = append(l.acked, time.Now())
	l.mu.Unlock()
	_ = kadm.NewClient(cl).CommitAllOffsets(ctx, "load", positions) // may fail with its node; the next one replaces it
	return nil
}

func (l *load) count() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(len(l.acked))
}

func (l *load) awaitMore(t *testing.T, more int64) {
	t.Helper()
	want := l.count() + more
	await(t, func() error { return atLeast("acknowledged records", l.count(), want) })
}

func atLeast(what string, got, want int64) error {
	if got < want {
		return fmt.Errorf("%s: %d, want at least %d", what, got, want)
	}
	return nil
}

// sameLines reports the first difference.
func sameLines(t *testing.T, what string, got, want []string) {
	t.Helper()
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Errorf("%s: line %d is %q, want %q", what, i, got[i], want[i])
			return
		}
	}
	if len(got) != len(want) {
		t.Errorf("%s: %d lines, want %d", what, len(got), len(want))
	}
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
