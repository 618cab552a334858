package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// warmJVM repeats w on Apache Kafka or ElasticMQ alone until the JVM's compiler has stopped making it
// cheaper, or -steady is over.
func (b *brokers) warmJVM(ctx context.Context, w workload, counted *report) error {
	at := slices.IndexFunc(w.measured(), func(v variant) bool { return v.broker.isJVM() })
	least := time.Duration(float64(w.jvmWarmup) * *scale)
	longest := max(least, *patience)
	if longest == 0 || at < 0 || w.cold || w.unit == "" {
		return nil
	}
	peer, rounds := w.measured()[at], newReport()
	for began := time.Now(); time.Since(began) < least || !isSteady(rounds.series(w, peer, cpuOf)); {
		if time.Since(began) > longest {
			counted.unsteady = append(counted.unsteady, w.name)
			break
		}
		if err := b.runRound(ctx, w, []variant{peer}, rounds); err != nil {
			return err
		}
	}
	fmt.Printf("\n%s: warm-up of %s, CPU s per %s: %.2f\n", w.name, peer.name, w.unit, rounds.series(w, peer, cpuOf))
	return nil
}

// isSteady reports whether the median of the last three costs is at most 5 % below that of the three before.
func isSteady(costs []float64) bool {
	n := len(costs)
	return n >= 6 && median(costs[n-3:]) >= 0.95*median(costs[n-6:n-3])
}
