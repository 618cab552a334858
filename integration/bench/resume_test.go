package main

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"
)

func TestAResumedRunKeepsOnlyWorkloadsThatAllVariantsHaveFinished(t *testing.T) {
	whole := workload{name: "whole", variants: bothDefaults}
	partial := workload{name: "partial", variants: bothDefaults}
	first, resumed := newReport(), newReport()
	first.unsteady = []string{whole.name}
	for range *rounds {
		first.add(whole, ottlaDefault, measured{CPUPerUnit: 1})
		first.add(whole, kafkaDefault, measured{CPUPerUnit: 2})
		first.add(partial, ottlaDefault, measured{CPUPerUnit: 1})
	}
	file := filepath.Join(t.TempDir(), "bench.json")
	if err := errors.Join(first.writeJSON(file), resumed.readJSON(file)); err != nil {
		t.Fatal(err)
	}
	if !resumed.reuse(whole) || resumed.middle(whole.name, kafkaDefault, cpuOf) != 2 {
		t.Errorf("the finished workload is lost: %v", resumed.runs)
	}
	if resumed.reuse(partial) || resumed.runs[partial.name] != nil {
		t.Errorf("the unfinished workload is kept: %v", resumed.runs)
	}
	if !slices.Equal(resumed.unsteady, first.unsteady) {
		t.Errorf("Kafka was not steady in %v, want %v", resumed.unsteady, first.unsteady)
	}
}
