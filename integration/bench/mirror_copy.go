package main

import (
	"context"
	"errors"
)

const (
	copyRateRatio = "rate, mirror over MirrorMaker"
	copyCPURatio  = "CPU, mirror's target over MirrorMaker and its target"
	copiedTopic   = "copied"
	// makerWarmups is how many copies MirrorMaker's JVM makes before the uncounted round.
	makerWarmups = 2
)

// mirrorCopy copies one topic to one ottla node again and again, by a mirror and by MirrorMaker 2 in turn.
type mirrorCopy struct {
	bytes float64 // at scale 1; after load, what the topic has

	source, target mirrorNode
	maker          *mirrorMaker // nil with -alone
	records        int64
}

func (c mirrorCopy) load(ctx context.Context, m *sandbox) (_ tieredRound, err error) {
	if c.source, c.target, err = m.startPair(ctx); err != nil {
		return nil, err
	}
	p := produce{batch: 128 << 10, conns: 1, depth: inFlight, bytes: c.bytes}
	did, err := c.source.fill(ctx, copiedTopic, mirrorPartitions, p)
	if err != nil {
		return nil, err
	}
	c.bytes = float64(did.bytes)
	if c.records, err = c.source.awaitRecords(ctx, copiedTopic, 1); err != nil || *alone {
		return c.round, err
	}
	c.maker, err = startMirrorMaker(ctx, m, c.source.address, c.target.address)
	for i := 0; i < makerWarmups && err == nil; i++ {
		_, err = c.byMirrorMaker(ctx)
	}
	return c.round, err
}

// copyCost is what each process has used for one copy.
type copyCost struct{ source, target, maker span }

func (c mirrorCopy) round(ctx context.Context) ([]figure, error) {
	ours, err := c.byMirror(ctx)
	if err != nil {
		return nil, err
	}
	gb := c.bytes / 1e9
	figures := []figure{
		{"mirror, MB/s", 1000 * gb / ours.target.seconds},
		{"mirror: target, CPU s/GB", ours.target.cpuS / gb},
		{"mirror: source, CPU s/GB", ours.source.cpuS / gb},
		{"mirror: target, MB", ours.target.rssMB},
	}
	if c.maker == nil {
		return figures, nil
	}
	flushPageCache()
	theirs, err := c.byMirrorMaker(ctx)
	return append(figures, []figure{
		{"MirrorMaker, MB/s", 1000 * gb / theirs.target.seconds},
		{"MirrorMaker: its JVM, CPU s/GB", theirs.maker.cpuS / gb},
		{"MirrorMaker: target, CPU s/GB", theirs.target.cpuS / gb},
		{"MirrorMaker: source, CPU s/GB", theirs.source.cpuS / gb},
		{"MirrorMaker: its JVM, MB", theirs.maker.rssMB},
		{copyRateRatio, theirs.target.seconds / ours.target.seconds},
		{copyCPURatio, ours.target.cpuS / (theirs.maker.cpuS + theirs.target.cpuS)},
	}...), err
}

// spent runs f, and returns what both brokers have used meanwhile.
func (c mirrorCopy) spent(f func() error) (cost copyCost, err error) {
	cost.source, err = spent(c.source.broker, func() (err error) {
		cost.target, err = spent(c.target.broker, f)
		return err
	})
	return cost, err
}

// byMirror counts from the command that creates the mirror.
func (c mirrorCopy) byMirror(ctx context.Context) (copyCost, error) {
	cost, err := c.spent(func() error {
		err := c.target.createMirror(ctx, c.source, copiedTopic)
		if err == nil {
			_, err = c.target.awaitRecords(ctx, copiedTopic, c.records)
		}
		return err
	})
	return cost, errors.Join(err, c.target.deleteMirror(ctx))
}

// byMirrorMaker counts from the first record that arrives, so the start of its tasks is free.
func (c mirrorCopy) byMirrorMaker(ctx context.Context) (cost copyCost, err error) {
	topic, err := c.maker.startCopy(ctx, copiedTopic)
	if err != nil {
		return cost, err
	}
	if _, err := c.target.awaitRecords(ctx, topic, 1); err != nil {
		return cost, errors.Join(err, errors.New(c.maker.Said()))
	}
	var maker span
	cost, err = c.spent(func() (err error) {
		maker, err = spent(c.maker.broker, func() error {
			_, err := c.target.awaitRecords(ctx, topic, c.records)
			return err
		})
		return err
	})
	if err := errors.Join(err, c.maker.stopCopy(ctx)); err != nil {
		return cost, err
	}
	cost.maker = maker
	_, err = c.target.admin.DeleteTopic(ctx, topic)
	return cost, err
}
