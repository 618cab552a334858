package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"ottla/integration/volume"
	"ottla/log/vfs"
)

// flood is producers that each send batches to one leader's partitions in turn, as fast as it acknowledges.
type flood struct {
	producers, batch int
	partitions       int32
}

const floodRecordBytes = 1024

func (f flood) encode() []byte {
	return repeatedBatch(untrackedValue(floodRecordBytes), f.batch/floodRecordBytes)
}

// send produces until maxBytes are sent or the time is over, and returns the acknowledged bytes.
func (f flood) send(
	ctx context.Context, topic string, leaders map[int32]leadership, maxBytes float64, length time.Duration,
) (float64, error) {
	raw, ids := f.encode(), slices.Sorted(maps.Keys(leaders))
	requests := map[int32][][]byte{}
	for id, leader := range leaders {
		for _, partition := range leader.partitions {
			requests[id] = append(requests[id], encodeProduce(topic, partition, raw, ""))
		}
	}
	var sent atomic.Int64
	began := time.Now()
	g, ctx := errgroup.WithContext(ctx)
	for turn := range f.producers {
		id := ids[turn%len(ids)]
		g.Go(func() error {
			conn, err := dial(ctx, leaders[id].address)
			if err != nil {
				return err
			}
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			l := &line{conn: conn, r: bufio.NewReader(conn), depth: *diskDepth}
			return l.send(ctx, func() []byte {
				if float64(sent.Load()) >= maxBytes || time.Since(began) > length {
					return nil
				}
				sent.Add(int64(len(raw)))
				turn++
				return requests[id][turn%len(requests[id])]
			})
		})
	}
	err := g.Wait()
	return float64(sent.Load()), err
}

func (f flood) run(ctx context.Context, b *diskBed) ([]figure, error) {
	return f.runFor(ctx, b, scaled(3*time.Second))
}

func (f flood) runFor(ctx context.Context, b *diskBed, length time.Duration) ([]figure, error) {
	topic, leaders, err := b.newTopic(ctx, f.partitions, nil)
	if err != nil {
		return nil, err
	}
	var bytes float64
	var s span
	used, err := b.limited(func() (err error) {
		s, err = b.spent(func() (err error) {
			bytes, err = f.send(ctx, topic, leaders, b.capacity(length), length)
			return err
		})
		return errors.Join(err, pause(ctx, 200*time.Millisecond)) // for writes that a broker has put off
	})
	return append(f.sustained(b, bytes, s.seconds, used),
		figure{"CPU s/GB", s.cpuS / bytes * 1e9}, figure{"memory, MB", s.rssMB}), err
}

// sustained counts a rate only as far as the volume could keep it up.
func (f flood) sustained(b *diskBed, bytes, seconds float64, used volume.Counters) []figure {
	rate := bytes / max(seconds, b.limits.Seconds(used))
	return []figure{
		{"MB/s", rate / 1e6},
		{"1,000 records/s", rate / float64(len(f.encode())) * float64(f.batch/floodRecordBytes) / 1e3},
		{"disk bytes per byte", used.WrittenBytes / bytes},
		{"writes per MB", used.Writes / bytes * 1e6},
	}
}

func (f flood) bare(ctx context.Context, b *diskBed) ([]figure, error) {
	raw, batches := f.encode(), f.producers**diskDepth
	var bytes float64
	var took time.Duration
	used, err := b.bareLoop(int(f.partitions), raw, func(commit func(int) error) error {
		for began := time.Now(); took < scaled(time.Second) && ctx.Err() == nil; took = time.Since(began) {
			if err := commit(batches); err != nil {
				return err
			}
			bytes += float64(batches * len(raw))
		}
		return ctx.Err()
	})
	return f.sustained(b, bytes, took.Seconds(), used), err
}

// bareLoop runs loop under the limits. commit appends n copies of piece to the files in turn, with one
// write and one fdatasync for each file, all files in parallel.
func (b *diskBed) bareLoop(
	count int, piece []byte, loop func(commit func(n int) error) error,
) (_ volume.Counters, err error) {
	files, sizes := make([]vfs.File, count), make([]int64, count)
	for i := range files {
		name := filepath.Join(b.homes[0], fmt.Sprint(i))
		if files[i], err = (vfs.OS{}).Create(name); err != nil {
			return volume.Counters{}, err
		}
		defer func() { err = errors.Join(err, files[i].Close(), os.Remove(name)) }()
	}
	var next int
	var pieces []byte
	commit := func(n int) error {
		var g errgroup.Group
		for k := range min(n, count) {
			bytes := (n - k + count - 1) / count * len(piece)
			for len(pieces) < bytes {
				pieces = append(pieces, piece...)
			}
			i, p := (next+k)%count, pieces[:bytes]
			g.Go(func() error {
				_, err := files[i].WriteAt(p, sizes[i])
				sizes[i] += int64(bytes)
				return errors.Join(err, files[i].SyncData())
			})
		}
		next += n
		return g.Wait()
	}
	return b.limited(func() error { return loop(commit) })
}

// pacedLoad measures the end-to-end latency of a producer that lingers for 5 ms.
type pacedLoad struct {
	pace
	length time.Duration // after the warm-up, at scale 1
}

func (p pacedLoad) run(ctx context.Context, b *diskBed) ([]figure, error) {
	topic, _, err := b.newTopic(ctx, int32(p.partitions), nil)
	if err != nil {
		return nil, err
	}
	e := endToEnd{
		pace: p.pace, records: float64(p.length / p.interval()),
		producer: []kgo.Opt{kgo.ProducerLinger(5 * time.Millisecond)},
	}
	var took delays
	_, err = b.limited(func() (err error) {
		_, took, err = e.measure(ctx, &b.testbed, topic)
		return err
	})
	return latencyFigures(took.received, err)
}

func (p pacedLoad) bare(ctx context.Context, b *diskBed) ([]figure, error) {
	var took []time.Duration
	_, err := b.bareLoop(int(p.partitions), untrackedValue(int(p.recordBytes)), func(commit func(int) error) error {
		began := time.Now()
		nextDue := func() time.Time { return began.Add(time.Duration(len(took)) * p.interval()) }
		for time.Since(began) < scaled(p.length/3) && ctx.Err() == nil {
			sleepUntil(nextDue())
			records := 1 + int(time.Since(nextDue())/p.interval())
			if err := commit(records); err != nil {
				return err
			}
			for range records {
				took = append(took, time.Since(nextDue()))
			}
		}
		return ctx.Err()
	})
	return latencyFigures(took, err)
}

func latencyFigures(took []time.Duration, err error) ([]figure, error) {
	if err != nil {
		return nil, err
	}
	return []figure{{"p50, ms", milliseconds(median(took))}, {"p99, ms", milliseconds(percentile(took, 990))}}, nil
}

// consumeFresh also writes under the limits, because they may decide how a broker writes.
func consumeFresh(ctx context.Context, b *diskBed) ([]figure, error) {
	fill := flood{producers: 3, batch: 128 << 10, partitions: 3}
	if _, err := fill.runFor(ctx, b, scaled(2*time.Second)); err != nil {
		return nil, err
	}
	var bytes float64
	var s span
	used, err := b.limited(func() (err error) {
		s, err = b.spent(func() (err error) {
			bytes, err = b.read(ctx, b.topics[0], time.Now().Add(testbedTimeout))
			return err
		})
		return err
	})
	return []figure{{"MB/s", bytes / 1e6 / s.seconds}, {"MB read from the disk", used.ReadBytes / 1e6}}, err
}

// read fetches the partitions of a single node one after the other, to their ends or until the deadline.
func (b *diskBed) read(ctx context.Context, topic string, deadline time.Time) (total float64, _ error) {
	ends, err := b.admin.ListEndOffsets(ctx, topic)
	err = errors.Join(err, ends.Error())
	for partition, end := range ends[topic] {
		err = errors.Join(err, consumePartition(ctx, b.nodes[0].broker, topic, partition, func(next, bytes int64) bool {
			total += float64(bytes)
			return next < end.Offset && time.Now().Before(deadline)
		}))
	}
	return total, err
}

func timeStart(ctx context.Context, b *diskBed) ([]figure, error) {
	n := b.nodes[0]
	topic, _, err := b.newTopic(ctx, testbedPartitions, nil)
	if err := errors.Join(err, n.Stop(ctx)); err != nil {
		return nil, err
	}
	var took time.Duration
	_, err = b.limited(func() (err error) {
		began := time.Now()
		if n.broker, err = n.start(ctx); err == nil {
			err = b.touch(ctx, topic, testbedPartitions)
		}
		took = time.Since(began)
		return err
	})
	return []figure{{"until the first acknowledgement, ms", milliseconds(took)}}, err
}

func timeFailover(ctx context.Context, b *diskBed) ([]figure, error) {
	topic, _, err := b.newTopic(ctx, testbedPartitions, map[string]*string{"min.insync.replicas": value("2")})
	if err != nil {
		return nil, err
	}
	var did work
	_, err = b.limited(func() (err error) {
		did, err = failover{}.run(ctx, &b.testbed, topic)
		return err
	})
	return did.figures, err
}
