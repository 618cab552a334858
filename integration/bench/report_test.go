package main

import (
	"strings"
	"testing"
)

func TestReportComparesMediansAndNamesMissedTargets(t *testing.T) {
	chosen, err := choose("cluster-latency")
	if err != nil {
		t.Fatal(err)
	}
	w, r := chosen[0], newReport()
	w.comparisons = atDefaults(0.15)
	for _, p99 := range [][2]float64{{4, 50}, {90, 20}, {10, 40}} {
		r.add(w, ottlaDefault, measured{CPUPerUnit: 1, Figures: []figure{{latencyP99, p99[0]}}})
		r.add(w, kafkaDefault, measured{CPUPerUnit: 100, Figures: []figure{{latencyP99, p99[1]}}})
	}
	var printed strings.Builder
	r.printWorkload(&printed, w)
	for _, want := range []string{
		"(median of 3)",
		"ottla: end-to-end p99, ms: 10.00 (4.00 to 90.00)",
		"ottla / kafka (end-to-end p99, ms): 0.250 (target 0.15: missed)",
	} {
		if !strings.Contains(printed.String(), want) {
			t.Errorf("the report lacks %q:\n%s", want, &printed)
		}
	}
}

func TestWorkloadNamedTwiceIsReportedSeparately(t *testing.T) {
	chosen, err := choose("cluster-latency,failover,cluster-latency")
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, w := range chosen {
		names = append(names, w.name)
	}
	if got, want := strings.Join(names, " "), "cluster-latency failover cluster-latency#2"; got != want {
		t.Errorf("chose %s, want %s", got, want)
	}
}

func TestUnknownWorkloadIsRefused(t *testing.T) {
	if _, err := choose("failover,nonsense"); err == nil || !strings.Contains(err.Error(), `"nonsense"`) {
		t.Errorf("choose returned %v, want an error that names the workload", err)
	}
}
