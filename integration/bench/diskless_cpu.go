package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sync/errgroup"
)

const overKafka = ": CPU, ottla / kafka"

// disklessCPU measures the CPU time of three brokers for the same producers at the same rate. ottla's includes the
// rewrite into range objects. Neither includes the store's, or reading the records back.
type disklessCPU struct {
	bytes     float64       // of a run, at scale 1
	jvmWarmup time.Duration // at scale 1
}

// writeCost is the outcome of one run.
type writeCost struct{ cpuPerGB, rewritePerGB, mbPerS, rssMB float64 }

func (d disklessCPU) load(ctx context.Context, s *objectStore) (_ tieredRound, err error) {
	var peer *testbed
	if !*alone {
		if peer, err = startTestbed(ctx, kafkaDefault, false); err != nil {
			return nil, err
		}
		s.onStop(peer.stop)
		if err := d.warm(ctx, peer); err != nil {
			return nil, err
		}
	}
	r, err := startRacks(ctx, s)
	if err != nil {
		return nil, err
	}
	if _, err := d.run(ctx, r.bed, r, 16); err != nil { // the nodes' heaps and caches grow
		return nil, err
	}
	if *cpuProfile != "" {
		err = d.profile(ctx, r)
	}
	return func(ctx context.Context) ([]figure, error) { return d.compare(ctx, r, peer) }, err
}

// warm loads Apache Kafka for jvmWarmup, and then for as long as -steady allows and its cost falls.
func (d disklessCPU) warm(ctx context.Context, peer *testbed) error {
	var costs []float64
	began, least := time.Now(), time.Duration(float64(d.jvmWarmup)**scale)
	for time.Since(began) < least || time.Since(began) < *patience && !isSteady(costs) {
		cost, err := d.run(ctx, peer, nil, 16)
		if err != nil {
			return err
		}
		costs = append(costs, cost.cpuPerGB)
	}
	fmt.Printf("\ndiskless-cpu: warm-up of kafka, CPU s per GB: %.2f\n", costs)
	return nil
}

func (d disklessCPU) compare(ctx context.Context, r *racks, peer *testbed) (figures []figure, _ error) {
	for _, batchKiB := range []int{16, 128} {
		add := func(name string, v float64) { figures = append(figures, figure{fmt.Sprint(batchKiB, " KiB", name), v}) }
		ours, err := d.run(ctx, r.bed, r, batchKiB)
		if err != nil {
			return nil, err
		}
		add(": CPU s per GB", ours.cpuPerGB)
		add(": CPU s per GB, the final rewrite's share", ours.rewritePerGB)
		add(": MB/s", ours.mbPerS)
		add(": memory of three nodes, MB", ours.rssMB)
		if peer == nil {
			continue
		}
		theirs, err := d.run(ctx, peer, nil, batchKiB)
		if err != nil {
			return nil, fmt.Errorf("kafka: %w", err)
		}
		add(": kafka's CPU s per GB", theirs.cpuPerGB)
		add(": kafka's MB/s", theirs.mbPerS)
		add(overKafka, ours.cpuPerGB/theirs.cpuPerGB)
	}
	return figures, nil
}

// withFleet runs use on a new topic, which is diskless unless r is nil.
func (d disklessCPU) withFleet(ctx context.Context, t *testbed, r *racks, batchKiB int, use func(*fleet) error) error {
	const partitions = 10
	var enabled []string
	if r != nil {
		enabled = []string{disklessConfig}
	}
	return t.withTopic(ctx, partitions, enabled, func(topic string) error {
		f := &fleet{bed: t, topic: topic, partitions: partitions, batch: batchKiB << 10, bytes: d.bytes}
		return f.with(ctx, func() error { return use(f) })
	})
}

// run measures once. r is nil for Apache Kafka.
func (d disklessCPU) run(ctx context.Context, t *testbed, r *racks, batchKiB int) (cost writeCost, err error) {
	err = d.withFleet(ctx, t, r, batchKiB, func(f *fleet) error {
		var acks []ack
		var rewrite span
		load, err := t.spent(func() (err error) {
			acks, err = f.send(ctx)
			return err
		})
		if err == nil && r != nil {
			rewrite, err = t.spent(func() error { return r.flush(ctx, f.topic) })
		}
		if err != nil {
			return err
		}
		gb := f.sentGB()
		cost = writeCost{(load.cpuS + rewrite.cpuS) / gb, rewrite.cpuS / gb, gb * 1e3 / load.seconds, rewrite.rssMB}
		return t.verify(ctx, f.topic, acks)
	})
	return cost, err
}

// profile covers twice the load's planned time, so that it includes the rewrite.
func (d disklessCPU) profile(ctx context.Context, r *racks) error {
	seconds := int(2*d.bytes**scale/fleetRate) + 2
	return d.withFleet(ctx, r.bed, r, 16, func(f *fleet) error {
		var g errgroup.Group
		g.Go(func() error {
			profile, err := r.nodes[1].look(ctx, fmt.Sprint("/debug/pprof/profile?seconds=", seconds))
			if err != nil {
				return err
			}
			return os.WriteFile(*cpuProfile, profile, 0o644)
		})
		_, err := f.send(ctx)
		return errors.Join(err, r.flush(ctx, f.topic), g.Wait())
	})
}
