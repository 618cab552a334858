package restore

// This file lets a running broker read the store as a restore would.

import (
	"context"
	"errors"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
)

// inspection says how much a plan reads that is not for a restore.
type inspection int

const (
	noInspection inspection = iota
	journalOnly
	journalAndObjects
)

// Running brokers may be about to write what a reading misses, or may delete what it has just found listed.
const inspectionAttempts, inspectionPause = 3, time.Second

// Inspect returns the damage for which a restore would refuse. g is the store's current generation. Without
// rangeObjects it does not list those.
func Inspect(ctx context.Context, b bucket.Bucket, url string, g prefix.Generation, rangeObjects bool) (
	damage []string, err error,
) {
	depth := journalOnly
	if rangeObjects {
		depth = journalAndObjects
	}
	for attempt := 1; ; attempt++ {
		damage, err = inspect(ctx, Options{Bucket: b, URL: url, Source: Journal}, g, depth)
		if err != nil || len(damage) == 0 || attempt == inspectionAttempts {
			return damage, err
		}
		if !retry.Sleep(ctx, inspectionPause) {
			return damage, nil
		}
	}
}

func inspect(ctx context.Context, o Options, g prefix.Generation, depth inspection) (damage []string, _ error) {
	p := newPlan(o, g+1, nil)
	p.inspection = depth
	if err := p.read(ctx); errors.Is(err, journal.ErrNoMetadata) || errors.Is(err, journal.ErrCorrupt) {
		return []string{err.Error()}, nil
	} else if err != nil {
		return nil, err
	}
	for _, objection := range p.report.Objections {
		if objection.Flag == damageFlag {
			damage = append(damage, objection.Problem)
		}
	}
	return damage, nil
}
