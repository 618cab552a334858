//go:build faults

package faults

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// The topics of an unevenLoad.
const (
	largeTopic, largePartitions = "large", 4  // batches of 1 MB, on nodes 1 and 2
	smallTopic, smallPartitions = "small", 48 // batches of one record, on nodes 1 to 3
	coldTopic, coldPartitions   = "cold", 4   // read from the disk, at first on nodes 1 and 4
	calmTopic, calmPartitions   = "calm", 4   // a trickle on all nodes

	coldBytes = 400 << 20
)

// loadParts is a set of the saturating parts of an unevenLoad.
type loadParts uint32

const (
	largeBatches loadParts = 1 << iota
	smallBatches
	coldReads
)

// loadPhases follow each other without a pause. A sudden change is the likeliest cause of a false alarm, because
// latency rises before the measured load does.
var loadPhases = []loadParts{
	largeBatches | smallBatches | coldReads, smallBatches, largeBatches, coldReads, largeBatches | coldReads,
	smallBatches | coldReads,
}

// loadPhaseTime is several times what a sick node needs to step aside.
const loadPhaseTime = 20 * time.Second

// unevenLoad keeps some of four nodes as busy as their volumes or the machine allow, and leaves others nearly idle.
type unevenLoad struct {
	*cluster
	began time.Time
	stops []func()

	large, small, cold, calm atomic.Int64 // bytes written or read
}

func (c *cluster) unevenLoad() *unevenLoad {
	c.Helper()
	l := &unevenLoad{cluster: c}
	l.createTopic(largeTopic, largePartitions, []int32{1, 2}, "134217728", "33554432")
	l.createTopic(smallTopic, smallPartitions, []int32{1, 2, 3}, "4194304", "4194304")
	l.createTopic(calmTopic, calmPartitions, []int32{1, 2, 3, 4}, "4194304", "4194304")
	l.createTopic(coldTopic, coldPartitions, []int32{1, 4}, "-1", "33554432")
	c.nodes[0].bulk(coldTopic, coldPartitions, coldBytes)

	l.began = time.Now()
	for range 4 {
		l.produce(largeTopic, largePartitions, largeBatches, 950_000, 8, &l.large)
	}
	for range 32 {
		l.produce(smallTopic, smallPartitions, smallBatches, 500, 6, &l.small)
	}
	l.produce(calmTopic, calmPartitions, 0, 500, 1, &l.calm)
	l.background(100*time.Millisecond, l.readCold)
	l.background(5*time.Second, l.trim)
	return l
}

func (l *unevenLoad) createTopic(name string, partitions int32, brokers []int32, retentionBytes, segmentBytes string) {
	l.Helper()
	conn, err := dialRaw(l.nodes[0].kafka)
	l.must(err, "dial")
	defer conn.close()
	l.must(conn.createOn(name, partitions, brokers...), "create %s", name)
	configs := map[string]string{
		"retention.bytes": retentionBytes, "segment.bytes": segmentBytes, "min.insync.replicas": "1",
	}
	for key, value := range configs {
		l.must(conn.setConfig(key, value, name), "set %s of %s", key, name)
	}
}

func (l *unevenLoad) background(pause time.Duration, do func(context.Context)) {
	l.stops = append(l.stops, l.every(pause, do))
}

// isOn reports whether the present phase has a part.
func (l *unevenLoad) isOn(part loadParts) bool {
	phase := int(time.Since(l.began) / loadPhaseTime)
	return loadPhases[phase%len(loadPhases)]&part != 0
}

// produce starts an idempotent producer that sends rounds of records, each to the next partition. It sends a round
// every 50 ms, and without a pause while its part is on. A producer that has a part is silent otherwise.
func (l *unevenLoad) produce(topic string, partitions int32, part loadParts, size, perRound int, sum *atomic.Int64) {
	cl := l.nodes[0].client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	l.Cleanup(cl.Close)
	value, partition := make([]byte, size), l.rnd.Int32N(partitions)
	sendRound := func(ctx context.Context) {
		records := make([]*kgo.Record, perRound)
		for i := range records {
			partition = (partition + 1) % partitions
			records[i] = &kgo.Record{Topic: topic, Partition: partition, Value: value}
		}
		err := cl.ProduceSync(ctx, records...).FirstErr()
		if err == nil {
			sum.Add(int64(size * perRound))
		} else if ctx.Err() == nil {
			l.Errorf("produce to %s: %v", topic, err)
		}
	}
	l.background(50*time.Millisecond, func(ctx context.Context) {
		if part == 0 {
			sendRound(ctx)
		}
		for l.isOn(part) && ctx.Err() == nil {
			sendRound(ctx)
		}
	})
}

// readCold drops the cold topic from the page cache, and reads it until its end or that of the phase.
func (l *unevenLoad) readCold(ctx context.Context) {
	if !l.isOn(coldReads) {
		return
	}
	l.evictColdTopic()
	cl := l.nodes[0].client(kgo.ConsumeTopics(coldTopic), kgo.FetchMaxPartitionBytes(8<<20))
	defer cl.Close()
	for read := 0; read < coldBytes*9/10 && l.isOn(coldReads) && ctx.Err() == nil; {
		pollCtx, cancel := context.WithTimeout(ctx, time.Second)
		cl.PollFetches(pollCtx).EachRecord(func(r *kgo.Record) {
			read += len(r.Value)
			l.cold.Add(int64(len(r.Value)))
		})
		cancel()
	}
}

func (l *unevenLoad) evictColdTopic() {
	for _, n := range l.nodes {
		segments, _ := filepath.Glob(filepath.Join(n.data, coldTopic+"-*", "*.log")) // the pattern is valid
		for _, name := range segments {
			f, err := os.Open(name)
			if err != nil {
				continue // the reassignment has removed it
			}
			_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // only advice
			_ = f.Close()
		}
	}
}

// trim lets the volumes reuse the memory of deleted segments.
func (l *unevenLoad) trim(context.Context) {
	for _, n := range l.nodes {
		if err := n.disk.Trim(); err != nil {
			l.Errorf("trim the volume of node %d: %v", n.number, err)
		}
	}
}

// end stops the load, and fails the case if a part of it has done nothing.
func (l *unevenLoad) end() {
	for _, stop := range l.stops {
		stop()
	}
	sums := map[string]*atomic.Int64{largeTopic: &l.large, smallTopic: &l.small, coldTopic: &l.cold, calmTopic: &l.calm}
	for topic, sum := range sums {
		l.outcome.Figures[topic+"_mb"] = float64(sum.Load()/1000) / 1000
		if sum.Load() == 0 {
			l.Errorf("the load on %s has moved no bytes", topic)
		}
	}
}
