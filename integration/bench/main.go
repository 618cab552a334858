// Command bench runs the same workloads against ottla and Apache Kafka on this machine, and prints
// CPU time, memory, throughput, latency and failover time. `make bench` runs it. It needs Linux,
// and for Apache Kafka also Java 25 and Maven. docs/performance.md has the method and the results.
//
// The main figure is the CPU time of the broker processes, which is steadier than throughput on a
// shared machine. The brokers take turns within each round, so that a disturbance affects both, and
// medians are compared.
//
// By default ottla acknowledges a record when it is on disk, and Apache Kafka when it is in the page
// cache. The single-node produce and group workloads also run each broker at the other's
// durability: ottla with ottla.durability=memory, Apache Kafka with flush.messages=1.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

var (
	rounds = flag.Int("rounds", 5, "number of counted rounds of each workload")
	warmup = flag.Duration("warmup", 0, "repeat the uncounted first round of each workload for at least this long")
	only   = flag.String("run", "", "comma-separated workloads, run in this order, \"headline\", \"tiered\", "+
		"\"diskless\", \"tables\", \"mirror\", \"registry\", \"sqs\", or disk workloads (default: all but those)")
	list   = flag.Bool("list", false, "list the workloads and exit")
	alone  = flag.Bool("alone", false, "measure ottla only, without Apache Kafka, NATS, ElasticMQ, Karapace and Spark")
	server = flag.String("ottla", "bin/ottla", "path of the ottla binary")
	data   = flag.String("data", "", "empty data directory for the single ottla node, kept afterwards; at the root "+
		"of its own file system, ottla can use syncfs (default: a temporary directory)")
	out       = flag.String("json", "", "write the figures of every round to this JSON file")
	operators = flag.String("http", "127.0.0.1:0", "HTTP address of the single ottla node, for profiles")
	scale     = flag.Float64("scale", 1, "factor for the size of the workloads")
	patience  = flag.Duration("steady", 0, "go on warming a JVM up until its cost is steady, for at most this long")
	earlier   = flag.String("before", "", "path of an earlier ottla binary, which takes turns with the others")
	defaults  = flag.Bool("defaults", false, "leave out the variants that change the durability")
	fixedRate = flag.Float64("rate", 0, "records a second in production (default: half of Apache Kafka's highest rate)")
	manual    = flag.String("docs", "", "the docs directory: rewrite its performance.md, and the benchmark's README.md")
)

func main() {
	flag.Parse()
	if *list {
		listWorkloads(os.Stdout)
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	run := compare
	if flag.Arg(0) == storeCommand {
		run = serveStore
	}
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func listWorkloads(to io.Writer) {
	for _, w := range workloads {
		fmt.Fprintf(to, "%-21s %s\n", w.name, w.what)
	}
	for _, w := range diskWorkloads {
		fmt.Fprintf(to, "%-21s %s (in %q)\n", w.name, w.what, w.group)
	}
}

func compare(ctx context.Context) (err error) {
	switch {
	case runtime.GOOS != "linux":
		return errors.New("the benchmark runs only on Linux, because it reads CPU time and memory from /proc")
	case *rounds < 1:
		return errors.New("-rounds must be at least 1")
	case !(*scale > 0):
		return errors.New("-scale must be greater than 0")
	case !(*fixedRate >= 0 && *fixedRate <= 1e7):
		return errors.New("-rate must be between 0 and 10,000,000")
	case *manual != "" && *fixedRate > 0:
		return errors.New("-docs reports production at half of Apache Kafka's highest rate: leave -rate out")
	case *manual != "" && (*only != "headline" || *alone):
		return errors.New("-docs needs -run headline, and Apache Kafka")
	}
	if *disks != "" || *only == "disk" || strings.HasPrefix(*only, "disk,") || strings.HasPrefix(*only, "disk-") {
		return compareOnDisks(ctx)
	}
	chosen, err := choose(*only)
	if err != nil {
		return err
	}
	running := &brokers{}
	defer func() { err = errors.Join(err, running.stop()) }()
	report := newReport()
	if *resume {
		if err := report.readJSON(*out); err != nil {
			return fmt.Errorf("-resume needs the -json file of the interrupted run: %w", err)
		}
	}
	for _, w := range chosen {
		if *defaults {
			w = w.defaultsOnly()
		}
		if *earlier != "" {
			w = w.withEarlier()
		}
		if !report.reuse(w) {
			if err := running.runWorkload(ctx, w, report); err != nil {
				return err
			}
		}
		report.printWorkload(os.Stdout, w)
		if *out != "" {
			if err := report.writeJSON(*out); err != nil {
				return err
			}
		}
	}
	if *only == "headline" && *earlier != "" {
		fmt.Print("\n", report.changesTable())
	}
	if *manual != "" {
		return report.writeManual(*manual)
	}
	return nil
}

// brokers are the processes that consecutive workloads share: either single nodes, or
// a three-node cluster of each. The other kind is stopped, so that it takes no CPU time.
type brokers struct {
	single   *peers
	testbeds map[brokerKind]*testbed
	secured  bool // of the testbeds
}

func (b *brokers) runWorkload(ctx context.Context, w workload, counted *report) error {
	if w.tiered != nil || w.sandboxed != nil {
		if err := b.stop(); err != nil {
			return err
		}
		if w.sandboxed != nil {
			return runSandboxed(ctx, w, counted)
		}
		return runTiered(ctx, w, counted)
	}
	if err := b.prepare(ctx, w); err != nil {
		return fmt.Errorf("start the brokers for %s: %w", w.name, err)
	}
	if w.secured {
		if err := b.prepareProduction(ctx, w, counted); err != nil {
			return err
		}
	}
	return b.runRounds(ctx, w, counted)
}

// prepare starts what w needs, unless it is running.
func (b *brokers) prepare(ctx context.Context, w workload) (err error) {
	if w.replicated == nil && b.single != nil {
		return b.single.prepare(ctx, w)
	}
	if w.replicated != nil && b.testbeds != nil && b.secured == w.secured {
		return b.startTestbeds(ctx, w)
	}
	if err := b.stop(); err != nil {
		return err
	}
	if w.replicated == nil {
		if b.single, err = newPeers(); err != nil {
			return err
		}
		return b.single.prepare(ctx, w)
	}
	b.testbeds, b.secured = map[brokerKind]*testbed{}, w.secured
	return b.startTestbeds(ctx, w)
}

func (b *brokers) startTestbeds(ctx context.Context, w workload) error {
	for _, v := range w.measured() {
		if b.testbeds[v.broker] != nil {
			continue
		}
		t, err := startTestbed(ctx, v, w.secured)
		if err != nil {
			return fmt.Errorf("%s: %w", v.name, err)
		}
		b.testbeds[v.broker] = t
	}
	return nil
}

func (b *brokers) stop() (err error) {
	if b.single != nil {
		b.single.stop()
	}
	for _, t := range b.testbeds {
		err = errors.Join(err, t.stop())
	}
	*b = brokers{}
	return err
}

// runRounds runs the warm-up of w and then its counted rounds.
func (b *brokers) runRounds(ctx context.Context, w workload, counted *report) error {
	for began, warm := time.Now(), w.cold; !warm; warm = time.Since(began) >= *warmup {
		if err := b.runRound(ctx, w, w.measured(), newReport()); err != nil {
			return err
		}
	}
	if err := b.warmJVM(ctx, w, counted); err != nil {
		return err
	}
	variants := slices.Clone(w.measured())
	for range *rounds {
		if err := b.runRound(ctx, w, variants, counted); err != nil {
			return err
		}
		// No broker always runs after the same other one. The middle one of three would keep its neighbors.
		if len(variants) == 3 {
			slices.Reverse(variants[1:])
		} else {
			slices.Reverse(variants)
		}
	}
	return nil
}

// runRound runs w once on each of the variants.
func (b *brokers) runRound(ctx context.Context, w workload, variants []variant, to *report) (err error) {
	for _, v := range variants {
		var m measured
		if w.replicated != nil {
			m, err = b.testbeds[v.broker].measure(ctx, w)
		} else {
			m, err = measure(ctx, b.single.running[v.broker], w, v)
		}
		if err != nil {
			return fmt.Errorf("%s on %s: %w", w.name, v.name, err)
		}
		to.add(w, v, m)
	}
	return nil
}

// choose returns the workloads of a comma-separated list. One that is named again is reported
// separately, as "NAME#2" and so on.
func choose(names string) ([]workload, error) {
	if names == "" {
		return workloads, nil
	}
	if names == "headline" {
		return headlineWorkloads(), nil
	}
	if names == "tiered" {
		return tieredWorkloads, nil
	}
	if names == "diskless" {
		return disklessWorkloads, nil
	}
	if names == "registry" {
		return registryWorkloads, nil
	}
	if names == "mirror" {
		return mirrorWorkloads, nil
	}
	if names == "tables" {
		return icebergWorkloads, nil
	}
	if names == "sqs" {
		return sqsWorkloads, nil
	}
	var chosen []workload
	times := map[string]int{}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(workloads, func(w workload) bool { return w.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown workload %q; -list shows the workloads", name)
		}
		if name == productionName && *fixedRate == 0 && times[rateSearchName] == 0 {
			chosen = append(chosen, productionWorkloads[0]) // finds the rate
			times[rateSearchName]++
		}
		w := workloads[i]
		if times[name]++; times[name] > 1 {
			w.name = fmt.Sprintf("%s#%d", name, times[name])
		}
		chosen = append(chosen, w)
	}
	return chosen, nil
}
