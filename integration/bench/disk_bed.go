package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/kafka"
	"ottla/integration/process"
	"ottla/integration/volume"
)

// diskBed is a testbed of one or three nodes, each on its own volume. That of the bare loop has no nodes.
type diskBed struct {
	testbed
	variant    variant
	fileSystem string        // "": the local disk
	limits     volume.Limits // while a run measures

	dir     string
	homes   []string // of each node, with its log directory "data"
	volumes []*volume.Volume
	relays  relays
	topics  []string // of the current run
}

// promptSettings keep a run from waiting for either broker's periodic tasks.
var promptSettings = []string{"log.segment.delete.delay.ms=100", "log.cleaner.backoff.ms=250"}

// start mounts the volumes, starts the nodes and warms them up. The caller calls close even after an error.
func (b *diskBed) start(ctx context.Context, l layout) (err error) {
	ctx, cancel := context.WithTimeout(ctx, testbedTimeout+*warmup)
	defer cancel()
	if b.dir, err = os.MkdirTemp("", "ottla-bench"); err != nil {
		return err
	}
	for i := range l.nodes {
		b.homes = append(b.homes, filepath.Join(b.dir, fmt.Sprint("node-", i+1))) // as package kafka names them
		if b.fileSystem != "" {
			v, err := volume.Mount(b.homes[i], b.fileSystem)
			if err != nil {
				return err
			}
			b.volumes = append(b.volumes, v)
		}
	}
	if err := b.limit(b.idleLimits()); err != nil {
		return err
	}
	if b.variant.name == bareLoop.name {
		return os.MkdirAll(b.homes[0], 0o755)
	}
	advertise := func(address string) string { return address }
	if l.zones {
		advertise = b.relays.open
	}
	if err := b.startNodes(ctx, advertise); err != nil {
		return err
	}
	if err := b.connect(ctx); err != nil || l.cold {
		return err
	}
	return b.warmUp(ctx)
}

func (b *diskBed) startNodes(ctx context.Context, advertise func(string) string) error {
	if b.variant.broker == apacheKafka {
		libs, err := kafka.Fetch(ctx)
		if err != nil {
			return err
		}
		c, err := libs.Start(ctx, b.dir, kafka.Options{
			Nodes: len(b.homes), Replicated: len(b.homes) > 1, Advertise: advertise,
			Properties: append([]string{"log.initial.task.delay.ms=100"}, promptSettings...),
		})
		if err == nil {
			b.addKafka(c)
		}
		return err
	}
	c := &cluster{}
	defer b.addOttla(c)
	args := func(_ int, address string) []string {
		return append(process.Set(promptSettings...), "--advertise", advertise(address))
	}
	for _, home := range b.homes {
		if err := c.add(ctx, programOf(b.variant.broker), filepath.Join(home, "data"), args); err != nil {
			return err
		}
	}
	return c.awaitVoters(ctx)
}

// warmUp repeats whole runs on a JVM, because new topics and connections make it discard compiled code.
// Small requests give its compilers the most calls for the fewest bytes.
func (b *diskBed) warmUp(ctx context.Context) error {
	if !b.variant.broker.isJVM() {
		// The redo log's first writes to each block cost more than later ones.
		_, err := flood{producers: 12, batch: 8 << 10, partitions: 96}.runFor(ctx, b, 3*time.Second)
		return errors.Join(err, b.clean(ctx))
	}
	small := flood{producers: 12, batch: 1 << 10, partitions: 12}
	paced := pacedLoad{pace{4000, 1000, 48}, time.Duration(float64(3*time.Second) / *scale)}
	for began := time.Now(); time.Since(began) < cmp.Or(*warmup, 50*time.Second); {
		if err := b.prioritizeCompilers(-10); err != nil {
			return err
		}
		for _, f := range []flood{small, flood48} {
			if _, err := f.runFor(ctx, b, 1500*time.Millisecond); err != nil {
				return err
			}
		}
		_, err := paced.run(ctx, b)
		if err := errors.Join(err, b.clean(ctx)); err != nil {
			return err
		}
	}
	return b.prioritizeCompilers(0)
}

func (b *diskBed) close() error {
	errs := []error{b.stop(), b.relays.close()}
	for _, n := range b.nodes {
		if n.Process != nil {
			n.Kill()
		}
	}
	for _, v := range b.volumes {
		errs = append(errs, v.Close())
	}
	return errors.Join(append(errs, os.RemoveAll(b.dir))...)
}

// newTopic creates a topic with a replica on every node, and one record in every partition.
func (b *diskBed) newTopic(
	ctx context.Context, partitions int32, config map[string]*string,
) (topic string, leaders map[int32]leadership, err error) {
	topic = fmt.Sprintf("bench-%d", time.Now().UnixNano())
	if _, err := b.admin.CreateTopic(ctx, partitions, int16(len(b.nodes)), config, topic); err != nil {
		return "", nil, fmt.Errorf("create the topic: %w", err)
	}
	b.topics = append(b.topics, topic)
	if leaders, err = b.awaitLeaders(ctx, topic); err != nil {
		return "", nil, err
	}
	return topic, leaders, b.touch(ctx, topic, partitions)
}

// touch writes a record to each partition, through a new client that has no stale metadata.
func (b *diskBed) touch(ctx context.Context, topic string, partitions int32) error {
	client, err := b.client(kgo.DisableIdempotentWrite())
	if err != nil {
		return err
	}
	defer client.Close()
	return writeToFirst(ctx, client, topic, partitions)
}

// clean deletes the topics of a run, and frees their space.
func (b *diskBed) clean(ctx context.Context) error {
	for _, topic := range b.topics {
		if _, err := b.admin.DeleteTopic(ctx, topic); err != nil {
			return fmt.Errorf("delete the topic: %w", err)
		}
	}
	b.topics = nil
	err := poll(ctx, "the removal of deleted topics", func() error {
		left, err := filepath.Glob(filepath.Join(b.dir, "*", "data", "bench-*"))
		if len(left) > 0 {
			return fmt.Errorf("%s exists", left[0])
		}
		return err
	})
	flushPageCache()
	for _, v := range b.volumes {
		err = errors.Join(err, v.Trim())
	}
	return err
}

// limited runs f under the limits. It returns a node's mean disk traffic, with what f left in the page cache.
func (b *diskBed) limited(f func() error) (volume.Counters, error) {
	before, err := b.syncAndCount()
	if err := errors.Join(err, b.limit(b.limits)); err != nil {
		return volume.Counters{}, err
	}
	if err := errors.Join(f(), b.limit(b.idleLimits())); err != nil {
		return volume.Counters{}, err
	}
	after, err := b.syncAndCount()
	return after.Sub(before), err
}

// idleLimits apply outside the measurements. ottla learns from its disk, so it never sees other limits.
func (b *diskBed) idleLimits() volume.Limits {
	if b.variant.broker.isJVM() {
		return volume.Unlimited
	}
	return b.limits
}

func (b *diskBed) limit(l volume.Limits) (err error) {
	for _, v := range b.volumes {
		err = errors.Join(err, v.Limit(l))
	}
	return err
}

func (b *diskBed) syncAndCount() (mean volume.Counters, _ error) {
	flushPageCache()
	nodes := float64(len(b.homes))
	for _, home := range b.homes[:max(len(b.volumes), 1)] { // the local disk counts once
		c, err := volume.Count(home)
		if err != nil {
			return mean, err
		}
		mean.Reads += c.Reads / nodes
		mean.ReadBytes += c.ReadBytes / nodes
		mean.Writes += c.Writes / nodes
		mean.WrittenBytes += c.WrittenBytes / nodes
	}
	return mean, nil
}

// capacity is the bytes that the disk takes in some time, at no more than 500 MB/s. It bounds a run's memory.
func (b *diskBed) capacity(d time.Duration) float64 {
	return min(b.limits.MBPerS, 500) * 1e6 * d.Seconds()
}
