package main

import (
	"context"
	"fmt"
	"math"
	"time"
)

const (
	rateSearchName = "production-rate"
	highestRate    = "highest rate, records/s"

	latencyLimit = 50 * time.Millisecond
	trialLength  = 10 * time.Second // two generations of ottla's redo log
	// In records a second.
	firstRate, lowestRate = 1000, 125
)

// searchRate finds the highest rate at which the p99 is under latencyLimit. A delay counts from when its
// record was due, so a growing backlog fails a trial too.
func searchRate(ctx context.Context, t *testbed, topic string) (work, error) {
	err := withApplications(ctx, t, topic, 3, func(ctx context.Context, a *applications) (err error) {
		if err := a.connect(ctx); err != nil {
			return err
		}
		t.highest, err = highestPassing(t.highest, func(rate float64) (bool, error) { return a.sustains(ctx, rate) })
		return err
	})
	if err == nil && t.highest == 0 {
		fmt.Printf("%s: no rate down to %d records/s has a p99 under %v\n", t.name, lowestRate, latencyLimit)
	}
	return work{figures: []figure{{highestRate, t.highest}}}, err
}

// sustains runs one trial, which ends as soon as it has too many slow records to pass.
func (a *applications) sustains(ctx context.Context, rate float64) (bool, error) {
	length := scaled(trialLength)
	allowed := int64(rate * length.Seconds() * float64(len(a.live)) / 100)
	o, err := a.trial(ctx, rate, length, func() bool {
		var slow int64
		for _, g := range a.live {
			slow += g.slow.Load()
		}
		return slow <= allowed
	})
	if err != nil {
		return false, err
	}
	fmt.Printf("%s: %v\n", a.testbed.name, o)
	return o.p99 < latencyLimit, nil
}

// highestPassing returns a rate that has passed and is within 12 % of one that has failed twice, since
// one stall of the machine fails a trial. It returns 0 if even lowestRate fails. The search starts at
// previous, the last round's result, unless that is 0.
func highestPassing(previous float64, try func(rate float64) (bool, error)) (float64, error) {
	rate, step := previous, 1.25
	if previous == 0 {
		rate, step = firstRate, 2
	}
	passed, failed := 0.0, math.Inf(1)
	for failed > 1.12*passed && failed > lowestRate {
		ok, err := try(rate)
		if err == nil && !ok {
			ok, err = try(rate)
		}
		if err != nil {
			return 0, err
		}
		if ok {
			passed = rate
		} else {
			failed = rate
		}
		switch {
		case passed == 0:
			rate = max(failed/step, lowestRate)
		case math.IsInf(failed, 1):
			rate = passed * step
		default:
			rate = math.Sqrt(passed * failed)
		}
		step = min(step*step, 2)
	}
	return passed, nil
}
