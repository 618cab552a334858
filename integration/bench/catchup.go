package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// catchUp is one of three nodes that comes back and has to fetch what the others were sent meanwhile, from their disks. A producer goes on all the time. What counts is the time from the start of the process until
// the node is in sync everywhere.
type catchUp struct {
	bytes      float64 // that it lacks, at scale 1
	partitions int32
}

func (u catchUp) run(ctx context.Context, b broker, name string) (did work, err error) {
	c, err := b.program.startCluster(ctx)
	if err != nil {
		return work{}, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.nodes[0].address, c.nodes[1].address), kgo.MetadataMinAge(lookAtTopics))
	if err != nil {
		return work{}, err
	}
	defer client.Close()
	w := watched{cluster: c, admin: kadm.NewClient(client), filled: name, steady: name + "-steady"}
	for topic, partitions := range map[string]int32{w.filled: u.partitions, w.steady: steadyPartitions} {
		if err := (script{cluster: c, names: []string{topic}, each: 1, conns: 1}).create(ctx, partitions); err != nil {
			return work{}, err
		}
	}
	did.bytes = int64(u.bytes * *scale)
	if err := errors.Join(w.await(ctx, clusterSize), awaitCalm(c.dir)); err != nil {
		return work{}, err
	}
	alone, err := w.produceWhile(ctx, func() error { time.Sleep(undisturbedFor); return nil })
	if err != nil {
		return work{}, err
	}
	away := c.nodes[clusterSize-1]
	if err := errors.Join(away.Stop(ctx), w.await(ctx, clusterSize-1), w.fillCold(ctx, did.bytes), awaitCalm(c.dir)); err != nil {
		return work{}, err
	}
	meanwhile, err := w.produceWhile(ctx, func() error {
		began := time.Now()
		err := errors.Join(away.start(ctx), w.await(ctx, clusterSize))
		did.counted.seconds = time.Since(began).Seconds()
		return err
	})
	if err != nil {
		return work{}, err
	}
	if did.counted.usage, err = usageOf(away.broker); err != nil {
		return work{}, err
	}
	// At the end: removing such a file keeps the file system busy for a while.
	disk, err := writeRate(filepath.Join(c.dir, "plain"), did.bytes)
	did.figures = []figure{{"MB/s that the disk takes", disk}, {"producer's p99 undisturbed, ms", alone.p99()}, {"producer's p99 meanwhile, ms", meanwhile.p99()}}
	return did, err
}

// awaitCalm waits until no sync in dir has stalled for some seconds, or for a minute. A virtual machine that has freed gigabytes hands them back to its host, and its disk may stand still for a tenth of a second again and
// again meanwhile, whatever runs on it.
func awaitCalm(dir string) error {
	const stall, calm = 25 * time.Millisecond, 5 * time.Second
	f, err := os.Create(filepath.Join(dir, "probe"))
	if err != nil {
		return err
	}
	began := time.Now()
	for stalled := began; err == nil && time.Since(stalled) < calm && time.Since(began) < time.Minute; time.Sleep(lookEvery) {
		asked := time.Now()
		_, err = f.WriteAt([]byte{0}, 0)
		if err = errors.Join(err, f.Sync()); time.Since(asked) > stall {
			stalled = time.Now()
		}
	}
	return errors.Join(err, f.Close())
}

// writeRate is how many MB/s a file takes that is written from one end to the other, and synced and forgotten after every freedAtOnce bytes.
func writeRate(name string, size int64) (float64, error) {
	f, err := os.Create(name)
	if err != nil {
		return 0, err
	}
	part := bytes.Repeat(encodeBatch(1<<20), freedAtOnce>>20)
	began := time.Now()
	for left := size; left > 0 && err == nil; left -= int64(len(part)) {
		_, err = f.Write(part[:min(left, int64(len(part)))])
		err = errors.Join(err, forget(f))
	}
	seconds := time.Since(began).Seconds()
	return float64(size) / 1e6 / seconds, errors.Join(err, f.Close(), os.Remove(name))
}

// forgetPages evicts the logs under dir from the page cache. The broker may remove deleted topics meanwhile.
func forgetPages(dir string) error {
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, ".log") {
			var f *os.File
			if f, err = os.Open(path); err == nil {
				err = errors.Join(forget(f), f.Close())
			}
		}
		if errors.Is(err, fs.ErrNotExist) && path != dir {
			return nil
		}
		return err
	})
}

// freedAtOnce is how many bytes of page cache the harness gives back at a time: gigabytes may go back to the host long after it was calm, in the middle of a measurement.
const freedAtOnce = 64 << 20

// watched is a cluster with a topic that one node will lack, and one that a producer goes on with.
type watched struct {
	*cluster
	admin          *kadm.Client
	filled, steady string
	recordBytes    int // of the steady producer; 0 means steadyBytes
}

// lookAtTopics is the pause between two looks at who is in sync. The client answers from memory for as long, and would for five seconds.
const lookAtTopics = 50 * time.Millisecond

// await waits until so many replicas of every partition are in sync, and one of them leads.
func (w watched) await(ctx context.Context, replicas int) error {
	for ctx.Err() == nil {
		topics, err := w.admin.ListTopics(ctx, w.filled, w.steady)
		if err != nil {
			return err
		}
		done := len(topics) == 2
		topics.EachPartition(func(p kadm.PartitionDetail) { done = done && p.Err == nil && p.Leader >= 0 && len(p.ISR) == replicas })
		if done {
			return nil
		}
		time.Sleep(lookAtTopics)
	}
	return ctx.Err()
}

// fillCold is fill for bytes that are on disk alone afterwards.
func (w watched) fillCold(ctx context.Context, bytes int64) error {
	for ; bytes > 0; bytes -= freedAtOnce {
		if err := errors.Join(w.fill(ctx, min(bytes, freedAtOnce)), forgetPages(w.dir)); err != nil {
			return err
		}
	}
	return nil
}

// fill sends bytes to the leaders of the topic, over one connection each.
func (w watched) fill(ctx context.Context, bytes int64) error {
	topics, err := w.admin.ListTopics(ctx, w.filled)
	if err != nil {
		return err
	}
	raw := encodeBatch(128 << 10)
	requests := map[int32][][]byte{}
	topics.EachPartition(func(p kadm.PartitionDetail) {
		requests[p.Leader] = append(requests[p.Leader], encodeProduce(w.filled, p.Partition, raw, ""))
	})
	brokers, err := w.admin.ListBrokers(ctx)
	if err != nil {
		return err
	}
	var sent atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	for _, b := range brokers {
		if len(requests[b.NodeID]) == 0 {
			continue
		}
		g.Go(func() error {
			conn, err := dial(ctx, fmt.Sprintf("%s:%d", b.Host, b.Port))
			if err != nil {
				return err
			}
			defer conn.Close()
			l, i := &line{conn: conn, r: bufio.NewReaderSize(conn, 64<<10), depth: 9}, 0
			return l.send(ctx, func() []byte {
				if n := int64(len(raw)); sent.Add(n)-n >= bytes {
					return nil
				}
				i++
				return requests[b.NodeID][i%len(requests[b.NodeID])]
			})
		})
	}
	return g.Wait()
}
