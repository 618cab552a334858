package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"ottla/integration/kafka"
)

// row is a line of the manual's main table.
type row struct {
	label    string
	workload string
	of       func(measured) float64
	// ratio is the target for ottla's figure over Apache Kafka's. 0 is none.
	ratio      float64
	leastRatio float64 // replaces ratio for a rate
	rising     bool    // more is better, as in every row with a rateLabel
	charted    bool    // the CPU part of the chart has the row
	rateLabel  string  // the row's label in the throughput part of the chart, if it is there
	headerOnly bool    // the figure is that of ottlaHeaderOnly
}

// headline is in the order in which its workloads run.
var headline = []row{
	{label: "production, highest rate with a p99 under 50 ms, records/s", workload: rateSearchName,
		of: figureNamed(highestRate), leastRatio: 2, rateLabel: "production, highest rate"},
	{label: "production, CPU s/GB at half of Kafka's highest rate", workload: productionName, of: cpuOf,
		ratio: 0.25, charted: true},
	{label: "the same, end-to-end p99, ms", workload: productionName, of: figureNamed(latencyP99), ratio: 0.5},
	{label: "produce, 128 KiB batches, CPU s/GB", workload: "produce-128k", of: cpuOf, charted: true},
	{label: "the same, MB/s", workload: "produce-128k", of: rateOf, leastRatio: 1.1,
		rateLabel: "produce, 128 KiB batches"},
	{label: "produce, 16 KiB batches, CPU s/GB", workload: "produce-16k", of: cpuOf, charted: true},
	{label: "the same, over 500 partitions instead of 16, CPU s/GB", workload: "produce-16k-wide", of: cpuOf,
		ratio: 0.3},
	{label: "produce, 1 KB batches, CPU s/GB", workload: "produce-1k", of: cpuOf, charted: true},
	{label: "produce, zstd, CPU s per compressed GB", workload: "produce-zstd", of: cpuOf, charted: true},
	{label: "the same with `ottla.validation=header`", workload: "produce-zstd", of: cpuOf, headerOnly: true},
	{label: "produce single records of 50 bytes on 500 connections, a second", workload: "produce-tiny",
		of: figureNamed(requestRate), leastRatio: 2, rateLabel: "single small records"},
	{label: "transactions of one producer, a second", workload: "transactions", of: figureNamed(requestRate),
		leastRatio: 2, rateLabel: "transactions"},
	{label: "synchronous offset commits of one group, a second", workload: "commit-sync", of: figureNamed(requestRate),
		rateLabel: "synchronous offset commits"},
	{label: "ListOffsets by time in 1,000 partitions, a second", workload: "offsets-by-time",
		of: figureNamed(requestRate), leastRatio: 2, rising: true},
	{label: "a queue with 16 consumers, records/s", workload: "queue-16", of: figureNamed(recordRate), leastRatio: 2,
		rateLabel: "queue"},
	{label: "a rebalance of 500 members, s", workload: "big-group", of: secondsOf, ratio: 0.5},
	{label: "fetch from the page cache, CPU s/GB", workload: "fetch-cached", of: cpuOf, charted: true},
	{label: "a new consumer reads what was written seconds ago, CPU s/GB", workload: "fetch-behind", of: cpuOf,
		ratio: 1},
	{label: "fetch over TLS, one such read and three from the page cache, CPU s/GB", workload: "tls-fetch", of: cpuOf,
		ratio: 0.3},
	{label: "produce beside a live consumer, CPU s/GB", workload: "fetch-tail", of: cpuOf},
	{label: "the same beside a consumer that is 512 MB behind", workload: "fetch-lagging", of: cpuOf},
	{label: "that consumer's rate over the producer's", workload: "fetch-lagging", of: figureNamed(keptUp), rising: true},
	{label: "kafka-producer-perf-test, CPU s/GB", workload: "producer-perf-test", of: cpuOf, charted: true},
	{label: "the same, MB/s", workload: "producer-perf-test", of: figureNamed(toolRate), rateLabel: "kafka-producer-perf-test"},
	{label: "kafka-consumer-perf-test, CPU s/GB", workload: "consumer-perf-test", of: cpuOf, charted: true},
	{label: "the same, MB/s", workload: "consumer-perf-test", of: figureNamed(toolRate),
		rateLabel: "kafka-consumer-perf-test"},
	{label: "p99 at 1,000 records/s, ms", workload: "latency-curve", of: figureNamed(curveFigure(990, 1000))},
	{label: "the same at 10,000", workload: "latency-curve", of: figureNamed(curveFigure(990, 10_000))},
	{label: "the same at 40,000", workload: "latency-curve", of: figureNamed(curveFigure(990, 40_000))},
	{label: "memory after producing 128 KiB batches, MB", workload: "produce-128k", of: memoryOf},
	{label: "backfill from disk, MB/s", workload: "backfill", of: figureNamed(backfillRate),
		rateLabel: "backfill from disk"},
	{label: "a producer's p99 meanwhile, ms", workload: "backfill", of: figureNamed(backfillP99)},
	{label: "memory of an idle node, MB", workload: "console-memory", of: figureNamed(idleNodeMemory)},
	{label: "memory per written partition, KB", workload: "partition-memory", of: figureNamed(memoryPerPartition)},
	{label: "three nodes, 128 KiB batches, CPU s/GB", workload: "cluster-produce-128k", of: cpuOf,
		charted: true},
	{label: "three nodes, 48 producers, 16 KiB batches, CPU s/GB", workload: "cluster-produce-16k", of: cpuOf,
		charted: true},
	{label: "the same, MB/s", workload: "cluster-produce-16k", of: rateOf, leastRatio: 2,
		rateLabel: "three nodes, 16 KiB batches"},
	{label: "three nodes, 1,000 records/s, CPU ms each", workload: "cluster-latency", of: cpuOf, charted: true},
	{label: "the same, end-to-end p50, ms", workload: "cluster-latency", of: figureNamed("end-to-end p50, ms")},
	{label: "the same, end-to-end p99, ms", workload: "cluster-latency", of: figureNamed(latencyP99)},
}

// headlineWorkloads are the limits and the workloads of the table, with each broker at its defaults.
func headlineWorkloads() []workload {
	names := []string{"limits"}
	for _, r := range headline {
		if !slices.Contains(names, r.workload) {
			names = append(names, r.workload)
		}
	}
	var chosen []workload
	for _, name := range names {
		w := workloads[slices.IndexFunc(workloads, func(w workload) bool { return w.name == name })]
		chosen = append(chosen, w.defaultsOnly())
	}
	return chosen
}

// middle is the median of a figure, or 0 if the variant has not run the workload.
func (r *report) middle(name string, v variant, of func(measured) float64) float64 {
	values := r.series(workload{name: name}, v, of)
	if len(values) == 0 {
		return 0
	}
	return median(values)
}

// number has two or three significant digits. It is empty for 0.
func number(v float64) string {
	switch {
	case v == 0:
		return ""
	case v >= 10:
		return fmt.Sprintf("%.0f", v)
	case v >= 1:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

func target(text string, met bool) string {
	if met {
		return text
	}
	return "**" + text + ", missed**"
}

// ratioOf is 0 if Apache Kafka has no figure.
func ratioOf(ours, theirs float64) float64 {
	if theirs == 0 {
		return 0
	}
	return ours / theirs
}

const clusterMemoryLabel = "three nodes, highest memory of these workloads, MB"

// clusterMemory is the most memory, in MB, that three nodes use together in a workload of the table.
func (r *report) clusterMemory(v variant) (most float64) {
	for _, h := range headline {
		if strings.HasPrefix(h.workload, "cluster-") {
			most = max(most, r.middle(h.workload, v, memoryOf))
		}
	}
	return most
}

// medians returns a row's figures for ottla and for Apache Kafka.
func (r *report) medians(h row) (ours, theirs float64) {
	return r.middle(h.workload, h.variant(), h.of), r.middle(h.workload, kafkaDefault, h.of)
}

func (h row) variant() variant {
	if h.headerOnly {
		return ottlaHeaderOnly
	}
	return ottlaDefault
}

// changesTable compares each headline figure with that of the binary of -before.
func (r *report) changesTable() string {
	var b strings.Builder
	b.WriteString("| workload | before | after | after / before |\n|---|---|---|---|\n")
	add := func(label string, before, after float64, rising bool) {
		worse := after > tolerance*before
		if rising {
			worse = after < (2-tolerance)*before
		}
		change := "none"
		if before != 0 {
			change = fmt.Sprintf("%.2f", after/before)
		}
		if worse {
			change = "**" + change + ", over 10 % worse**"
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", label, number(before), number(after), change)
	}
	for _, h := range headline {
		after, _ := r.medians(h)
		add(h.label, r.middle(h.workload, h.variant().before(), h.of), after, h.rising || h.rateLabel != "")
	}
	add(clusterMemoryLabel, r.clusterMemory(ottlaDefault.before()), r.clusterMemory(ottlaDefault), false)
	return b.String()
}

func (r *report) headlineTable() string {
	var b strings.Builder
	b.WriteString("| workload | ottla | Apache Kafka | ratio |\n|---|---|---|---|\n")
	for _, h := range headline {
		ours, theirs := r.medians(h)
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", h.label, number(ours), number(theirs), number(ratioOf(ours, theirs)))
	}
	ours, theirs := r.clusterMemory(ottlaDefault), r.clusterMemory(kafkaDefault)
	fmt.Fprintf(&b, "| %s | %s | %s | %s |\n",
		clusterMemoryLabel, number(ours), number(theirs), number(ratioOf(ours, theirs)))
	for _, v := range bothDefaults {
		if r.middle(rateSearchName, v, figureNamed(highestRate)) == 0 {
			fmt.Fprintf(&b, "\nIn `production`, %s had no p99 under 50 ms at any rate down to %d records/s.\n"+
				"The other two figures are for %.0f records/s.\n", v.name, lowestRate, r.productionRate())
		}
	}
	if len(r.unsteady) > 0 {
		fmt.Fprintf(&b, "\nApache Kafka's warm-up ended before its cost was steady in these workloads, which "+
			"favours ottla:\n`%s`. The chart leaves them out.\n", strings.Join(r.unsteady, "`, `"))
	}
	return b.String()
}

// targetsTable compares the headline figures with the project's own targets.
func (r *report) targetsTable() string {
	var b strings.Builder
	b.WriteString("| workload | figure | result | target |\n|---|---|---|---|\n")
	for _, h := range headline {
		ours, theirs := r.medians(h)
		bound := ""
		if h.workload == rateSearchName && theirs == 0 && ours > 0 {
			theirs, bound = lowestRate, "over " // Apache Kafka failed at the lowest rate that is tried
		}
		result, goal := ratioOf(ours, theirs), ""
		switch {
		case h.ratio > 0:
			goal = target(fmt.Sprint("ratio ", h.ratio), result > 0 && result <= h.ratio)
		case h.leastRatio > 0:
			goal = target(fmt.Sprint("ratio ", h.leastRatio, " or more"), result >= h.leastRatio)
		default:
			continue
		}
		label := strings.TrimPrefix(h.label, "the same, ") // the row that it refers to may have no target
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", h.workload, label, bound+number(result), goal)
	}
	return b.String()
}

func (r *report) limitsTable() string {
	table := "| a bare loop in the same run | MB/s | CPU s/GB |\n|---|---|---|\n"
	for _, l := range limits {
		table += fmt.Sprintf("| %s | %s | %s |\n", l.name,
			number(r.middle("limits", ottlaDefault, figureNamed(l.rateFigure()))),
			number(r.middle("limits", ottlaDefault, figureNamed(l.costFigure()))))
	}
	return table
}

// describeRun names the hardware, the versions and the flags.
func describeRun() (string, error) {
	version, err := exec.Command(*server, "--version").Output()
	if err != nil {
		return "", fmt.Errorf("ask %s for its version: %w", *server, err)
	}
	info, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return "", err
	}
	_, model, _ := strings.Cut(string(info), "model name\t: ")
	model, _, _ = strings.Cut(model, "\n")
	release, _, _ := strings.Cut(strings.Fields(string(version))[2], "+")
	return fmt.Sprintf("ottla %s and Apache Kafka %s on %d cores of %s.\n"+
		"Median of %d rounds at scale %g, after at most %v of warm-up for each workload but `production`.\n",
		release, kafka.Version, runtime.NumCPU(), cmp.Or(model, runtime.GOARCH),
		*rounds, *scale, *patience), nil
}

// replaceGenerated replaces the generated part of a page.
func replaceGenerated(page, generated string) error {
	const begin, end = "<!-- headline: generated -->\n", "<!-- end -->"
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	head, rest, _ := strings.Cut(string(text), begin)
	_, tail, found := strings.Cut(rest, end)
	if !found {
		return fmt.Errorf("%s lacks the lines %s and %s", page, strings.TrimSpace(begin), end)
	}
	return os.WriteFile(page, []byte(head+begin+generated+end+tail), 0o644)
}

// writeManual writes the comparison and its charts into dir, the repository's docs directory, and the targets
// into this package's README.md.
func (r *report) writeManual(dir string) error {
	run, err := describeRun()
	if err != nil {
		return err
	}
	fmt.Println(r.targetsTable()) // the docs have figures, and no targets
	generated := strings.Join([]string{
		run, "![ottla's CPU time and throughput as a share of Apache Kafka's](images/comparison.svg)\n",
		r.headlineTable(),
		"![Time until a record is acknowledged, by the rate of records](images/latency.svg)\n",
	}, "\n")
	return errors.Join(
		os.MkdirAll(filepath.Join(dir, "images"), 0o755),
		os.WriteFile(filepath.Join(dir, "images", "comparison.svg"), r.comparisonChart(), 0o644),
		os.WriteFile(filepath.Join(dir, "images", "latency.svg"), r.latencyChart(), 0o644),
		replaceGenerated(filepath.Join(dir, "performance.md"), generated),
		replaceGenerated(filepath.Join(dir, "..", "integration", "bench", "README.md"), r.limitsTable()),
	)
}
