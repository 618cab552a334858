package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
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

// warmProduction loads a cluster until its JIT compilers take under 5 % of its CPU time in two trials in a row.
// isSteady would not do: cold JVMs use all the CPU time that there is, so their cost seems constant.
func warmProduction(ctx context.Context, t *testbed, topic string) (work, error) {
	longest := max(scaled(8*time.Minute), *patience)
	return work{}, withApplications(ctx, t, topic, 3, func(ctx context.Context, a *applications) error {
		if err := t.prioritizeCompilers(-10); err != nil {
			return err
		}
		wasCalm := false
		for began := time.Now(); !t.steady && time.Since(began) < longest; {
			var o outcome
			compilers, err := spentBy(t.compilerUsage, func() (err error) {
				o, err = a.trial(ctx, firstRate, scaled(trialLength), always)
				return err
			})
			if err != nil {
				return err
			}
			fmt.Printf("warm-up of %s: %v, compilers %.2f cores\n", t.name, o, compilers.cores())
			// A compiler thread that ends takes its time with it, which makes the difference negative.
			calm := compilers.cpuS >= 0 && compilers.cpuS < 0.05*o.brokers.cpuS
			t.steady, wasCalm = calm && wasCalm, calm
		}
		return t.prioritizeCompilers(0)
	})
}

// prioritizeCompilers sets the nice value of the JIT compilers, which get a fifth of the machine among
// hundreds of threads. A user who may not raise priorities only waits longer.
func (t *testbed) prioritizeCompilers(nice int) error {
	compilers, err := t.compilers()
	for thread := range compilers {
		err := syscall.Setpriority(syscall.PRIO_PROCESS, thread, nice)
		if err != nil && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.ESRCH) {
			return fmt.Errorf("set the priority of a JIT compiler: %w", err)
		}
	}
	return err
}

func (t *testbed) compilerUsage() (sum usage, _ error) {
	compilers, err := t.compilers()
	for _, cpuS := range compilers {
		sum.cpuS += cpuS
	}
	return sum, err
}

// compilers returns the CPU seconds of the JIT compiler threads of all nodes, by thread id.
func (t *testbed) compilers() (map[int]float64, error) {
	compilers := map[int]float64{}
	for _, n := range t.nodes {
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", n.ID()))
		if err != nil {
			return nil, err
		}
		for _, thread := range threads {
			id, err := strconv.Atoi(thread.Name())
			if err != nil {
				return nil, err
			}
			name, cpuS, err := readStat(fmt.Sprintf("/proc/%d/task/%d/stat", n.ID(), id))
			ended := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH)
			if err != nil && !ended {
				return nil, err
			}
			if strings.Contains(name, "CompilerThre") {
				compilers[id] = cpuS
			}
		}
	}
	return compilers, nil
}
