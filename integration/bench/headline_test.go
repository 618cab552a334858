package main

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestKafkaIsWarmOnceItStopsGettingCheaper(t *testing.T) {
	for _, c := range []struct {
		costs  []float64
		steady bool
	}{
		{[]float64{4, 4, 4, 4, 4}, false},
		{[]float64{9, 8, 7, 6, 5, 4}, false},
		{[]float64{9, 6, 5, 4, 4.1, 4, 3.9, 2, 4}, true},
	} {
		if got := isSteady(c.costs); got != c.steady {
			t.Errorf("%v: steady is %v", c.costs, got)
		}
	}
}

func TestAReportHasRatiosSeparateTargetsAndValidCharts(t *testing.T) {
	names := []string{toolRate, backfillRate, backfillP99, memoryPerPartition, latencyP99, "end-to-end p50, ms",
		idleNodeMemory, keptUp, highestRate, requestRate, recordRate}
	for _, l := range limits {
		names = append(names, l.rateFigure(), l.costFigure())
	}
	for _, rate := range curveRates {
		names = append(names, curveFigure(500, rate), curveFigure(990, rate))
	}
	r := newReport()
	for _, w := range headlineWorkloads() {
		w = w.withEarlier()
		for _, v := range w.measured() {
			value := map[brokerKind]float64{
				ottla: 3, ottlaWithTLS: 3, apacheKafka: 10, kafkaWithTLS: 10, ottlaEarlier: 4, earlierWithTLS: 2,
			}[v.broker]
			m := measured{CPUPerUnit: value, MBPerS: value, RSSMB: value, Seconds: value}
			for _, name := range names {
				m.Figures = append(m.Figures, figure{name, value})
			}
			r.add(w, v, m)
		}
	}
	for _, want := range []string{
		"| produce, 128 KiB batches, CPU s/GB | 3.0 | 10 | 0.30 |\n",
		"| memory of an idle node, MB | 3.0 |  |  |\n",
		"| three nodes, highest memory of these workloads, MB | 3.0 | 10 | 0.30 |\n",
	} {
		if table := r.headlineTable(); !strings.Contains(table, want) || strings.Contains(table, "target") {
			t.Errorf("want %q and no target in:\n%s", want, table)
		}
	}
	for _, want := range []string{
		"| `production` | end-to-end p99, ms | 0.30 | ratio 0.5 |",
		"at half of Kafka's highest rate | 0.30 | **ratio 0.25, missed** |",
		"| `produce-128k` | MB/s | 0.30 | **ratio 1.1 or more, missed** |",
		"three from the page cache, CPU s/GB | 0.30 | ratio 0.3 |",
	} {
		if table := r.targetsTable(); !strings.Contains(table, want) {
			t.Errorf("want %q in:\n%s", want, table)
		}
	}
	for _, want := range []string{
		"| produce, 128 KiB batches, CPU s/GB | 4.0 | 3.0 | 0.75 |",
		"| the same, MB/s | 4.0 | 3.0 | **0.75, over 10 % worse** |",
		"three from the page cache, CPU s/GB | 2.0 | 3.0 | **1.50, over 10 % worse** |",
	} {
		if table := r.changesTable(); !strings.Contains(table, want) || strings.Contains(table, "none") {
			t.Errorf("want %q, and a ratio in every row of:\n%s", want, table)
		}
	}
	r.unsteady = []string{"cluster-produce-128k"}
	chart := string(r.comparisonChart())
	if strings.Contains(chart, "three nodes, 128 KiB") || !strings.Contains(chart, "backfill from disk") {
		t.Errorf("want a chart with throughput, and without the workload in which Kafka was not warm:\n%s", chart)
	}
	for _, svg := range [][]byte{r.comparisonChart(), r.latencyChart()} {
		if err := xml.Unmarshal(svg, new(struct{})); err != nil || strings.Contains(string(svg), "NaN") {
			t.Errorf("invalid chart (%v):\n%s", err, svg)
		}
	}
}

func TestBothPagesHaveAGeneratedPart(t *testing.T) {
	for _, page := range []string{"README.md", "../../docs/performance.md"} {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		scratch := filepath.Join(t.TempDir(), filepath.Base(page))
		if err := os.WriteFile(scratch, text, 0o644); err != nil {
			t.Fatal(err)
		}
		if err := replaceGenerated(scratch, ""); err != nil {
			t.Error(err)
		}
	}
}

func TestTheHighestRateHasALowerBoundIfKafkaPassesAtNoRate(t *testing.T) {
	r, w := newReport(), workload{name: rateSearchName}
	r.add(w, ottlaDefault, measured{Figures: []figure{{highestRate, 4 * lowestRate}}})
	r.add(w, kafkaDefault, measured{Figures: []figure{{highestRate, 0}}})
	if table, want := r.targetsTable(), "| over 4.0 | ratio 2 or more |"; !strings.Contains(table, want) {
		t.Errorf("want %q in:\n%s", want, table)
	}
}
