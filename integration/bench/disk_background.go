package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// backgroundWork runs until it is done or the deadline has passed, and returns the bytes that it has handled.
type backgroundWork func(deadline time.Time) (bytes float64, _ error)

// during measures the p99 of a producer of 30 MB/s: alone, and during the work that prepare returns.
func during(prepare func(context.Context, *diskBed) (backgroundWork, error)) diskRun {
	return func(ctx context.Context, b *diskBed) ([]figure, error) {
		topic, _, err := b.newTopic(ctx, steadyPartitions, nil)
		if err != nil {
			return nil, err
		}
		usual, err := b.produceWhile(ctx, topic, func() error { return pause(ctx, scaled(4*time.Second)) })
		if err != nil {
			return nil, err
		}
		background, err := prepare(ctx, b)
		if err != nil {
			return nil, err
		}
		var rate float64
		meanwhile, err := b.produceWhile(ctx, topic, func() error {
			began := time.Now()
			bytes, err := background(began.Add(scaled(10 * time.Second)))
			rate = bytes / 1e6 / time.Since(began).Seconds()
			return err
		})
		if err != nil {
			return nil, err
		}
		return []figure{
			{"p99 alone, ms", usual.p99()}, {"p99 beside it, ms", meanwhile.p99()}, {"background MB/s", rate},
		}, b.awaitBrokers(ctx)
	}
}

func (b *diskBed) produceWhile(ctx context.Context, topic string, f func() error) (l *latencies, err error) {
	load := steadyLoad{
		topic: topic, recordBytes: 10_000, every: time.Second / 3000,
		options: []kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression())},
	}
	for _, n := range b.nodes {
		if n.Running() {
			load.seeds = append(load.seeds, n.address)
		}
	}
	_, err = b.limited(func() (err error) {
		l, err = load.while(ctx, f)
		return err
	})
	return l, err
}

// fillCold writes what the disk takes in three seconds, and evicts it from the page cache.
func (b *diskBed) fillCold(ctx context.Context, topic string, leaders map[int32]leadership) (float64, error) {
	f := flood{producers: 2, batch: 128 << 10}
	bytes, err := f.send(ctx, topic, leaders, b.capacity(scaled(3*time.Second)), testbedTimeout)
	return bytes, errors.Join(err, forgetPages(b.dir))
}

func coldBackfill(ctx context.Context, b *diskBed) (backgroundWork, error) {
	topic, leaders, err := b.newTopic(ctx, 1, nil)
	if err == nil {
		_, err = b.fillCold(ctx, topic, leaders)
	}
	return func(deadline time.Time) (float64, error) { return b.read(ctx, topic, deadline) }, err
}

// returningReplica stops a node that is not the active controller. The work includes that node's start,
// which postpones the deadline.
func returningReplica(ctx context.Context, b *diskBed) (backgroundWork, error) {
	topic, leaders, err := b.newTopic(ctx, testbedPartitions, nil)
	if err != nil {
		return nil, err
	}
	away, err := failover{}.victim(ctx, &b.testbed, topic)
	if err != nil {
		return nil, err
	}
	var awayID int32
	for id, leader := range leaders {
		if leader.testbedNode == away {
			awayID = id
		}
	}
	delete(leaders, awayID)
	if err := away.Stop(ctx); err != nil {
		return nil, err
	}
	missing, err := b.fillCold(ctx, topic, leaders)
	return func(deadline time.Time) (_ float64, err error) {
		left := time.Until(deadline)
		if away.broker, err = away.start(ctx); err != nil {
			return 0, err
		}
		if err := b.awaitBrokers(ctx); err != nil {
			return 0, err
		}
		return b.watchSize(ctx, awayID, topic, time.Now().Add(left), func(size float64) bool { return size >= missing })
	}, err
}

// compaction cleans a cold log that has each key twice, so the log shrinks by half of what is cleaned.
func compaction(ctx context.Context, b *diskBed) (backgroundWork, error) {
	const segmentBytes = 8 << 20
	topic, leaders, err := b.newTopic(ctx, 1, map[string]*string{"segment.bytes": value(fmt.Sprint(segmentBytes))})
	if err != nil {
		return nil, err
	}
	records := make([]*kgo.Record, int(max(b.capacity(scaled(time.Second)), 4*segmentBytes))/recordBytes)
	content := untrackedValue(recordBytes)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Key: fmt.Append(nil, i/2), Value: content}
	}
	if err := b.caller.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return nil, err
	}
	var node int32
	for id := range leaders {
		node = id
	}
	full, err := b.watchSize(ctx, node, topic, time.Now(), func(float64) bool { return true })
	return func(deadline time.Time) (float64, error) {
		policy := []kadm.AlterConfig{{Name: "cleanup.policy", Value: value("compact")}}
		altered, err := b.admin.AlterTopicConfigs(ctx, policy, topic)
		if err == nil {
			err = altered[0].Err
		}
		if err != nil {
			return 0, fmt.Errorf("turn compaction on: %w", err)
		}
		cleaned := func(size float64) bool { return size <= full/2+segmentBytes } // the active segment stays
		size, err := b.watchSize(ctx, node, topic, deadline, cleaned)
		return 2 * (full - size), err
	}, errors.Join(err, forgetPages(b.dir))
}

// watchSize returns the bytes of a node's replicas of a topic, once done accepts them or at the deadline.
func (b *diskBed) watchSize(
	ctx context.Context, node int32, topic string, deadline time.Time, done func(float64) bool,
) (size float64, err error) {
	err = poll(ctx, "the background work", func() error {
		dirs, err := b.admin.DescribeBrokerLogDirs(ctx, node, nil)
		size = 0
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			if p.Topic == topic {
				size += float64(p.Size)
			}
		})
		if err == nil && !done(size) && time.Now().Before(deadline) {
			return fmt.Errorf("%s has %.0f bytes", topic, size)
		}
		return err
	})
	return size, err
}
