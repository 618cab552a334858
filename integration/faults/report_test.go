//go:build faults

package faults

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/integration/faults/history"
)

// outcome is what a case came to: a line for people, an object of the report.
type outcome struct {
	ID      string               `json:"id"`
	Name    string               `json:"name"`
	Verdict string               `json:"verdict"` // valid, violation or skipped
	Reason  string               `json:"reason,omitempty"`
	Seed    uint64               `json:"seed"`
	Runs    int                  `json:"runs"`
	Faults  int                  `json:"faults"`           // how many were injected
	Events  []string             `json:"events,omitempty"` // of clusters: what was done to whom, and when
	Counts  history.Counts       `json:"counts"`
	Changes int                  `json:"changes,omitempty"` // of metadata that were asked for
	Judges  []history.Verdict    `json:"judges,omitempty"`  // those that object
	Figures map[string]float64   `json:"figures,omitempty"`
	Seconds float64              `json:"seconds"`
	Samples map[string][]float64 `json:"samples,omitempty"` // figures of which every run has one
	began   time.Time
	failure string // what has ended the case early
}

// summary is the outcome of runs of the suite over one state of the source.
type summary struct {
	Commit string     `json:"commit"`
	Cases  []*outcome `json:"cases"`
	seed   uint64
}

func newSummary(seed uint64) *summary {
	fmt.Printf("SEED=%d\n", seed)
	commit, err := shell("git", "describe", "--always", "--dirty", "--exclude", "*")
	if err != nil {
		commit = "unknown"
	}
	return &summary{Commit: commit, seed: seed}
}

func (s *summary) begin(c fault, seed uint64) *outcome {
	o := &outcome{ID: c.id, Name: c.name, Seed: seed, Figures: map[string]float64{}, Samples: map[string][]float64{}, began: time.Now()}
	s.Cases = append(s.Cases, o)
	return o
}

// end prints the case's line.
func (s *summary) end(t *testing.T, o *outcome) {
	o.Seconds = time.Since(o.began).Seconds()
	for name, all := range o.Samples {
		slices.Sort(all)
		o.Figures[name+"_median"], o.Figures[name+"_max"] = all[len(all)/2], all[len(all)-1]
	}
	switch {
	case t.Failed():
		o.Verdict = "violation"
		fmt.Println(strings.Join(o.Events, "\n"))
		violations = append(violations, o)
	case t.Skipped():
		o.Verdict = "skipped"
	default:
		o.Verdict = "valid"
	}
	line := fmt.Sprintf("%-6s %-9s %s:", o.ID, o.Verdict, o.Name)
	if o.Reason != "" {
		line += " " + o.Reason
	} else {
		line += fmt.Sprintf(" %d faults, %d sent, %d acknowledged, %d unknown, %d read", o.Faults, o.Counts.Sent, o.Counts.Acked, o.Counts.Unknown, o.Counts.Read)
	}
	if o.Changes > 0 {
		line += fmt.Sprintf(", %d metadata changes", o.Changes)
	}
	for _, name := range slices.Sorted(maps.Keys(o.Figures)) {
		line += fmt.Sprintf(", %s %g", name, o.Figures[name])
	}
	fmt.Printf("%s (%.1fs)\n", line, o.Seconds)
}

// violations are the cases that have not held.
var violations []*outcome

// repeatViolations says last what went wrong: of a long run's output only the end may be kept.
func repeatViolations() {
	for _, o := range violations {
		fmt.Printf("violation: CASE=%s SEED=%d RUNS=%d\n", o.ID, o.Seed, o.Runs)
		for _, e := range o.Events[max(0, len(o.Events)-5):] {
			fmt.Println(e)
		}
		for _, v := range o.Judges {
			fmt.Printf("  checker %s found %d violations: %q\n", v.Judge, v.Violations, v.Witnesses[:min(2, len(v.Witnesses))])
		}
		if o.failure != "" {
			fmt.Printf("  %.500s\n", o.failure)
		}
	}
}

// write prints the totals, and writes the Markdown report and, if FAULTS_REPORT is set, the JSON one.
func (s *summary) write(t *testing.T) {
	count := map[string]int{}
	for _, o := range s.Cases {
		count[o.Verdict]++
	}
	fmt.Printf("%d cases: %d valid, %d violations, %d skipped; SEED=%d\n", len(s.Cases), count["valid"], count["violation"], count["skipped"], s.seed)
	if name := os.Getenv("FAULTS_REPORT"); name != "" {
		if err := s.keep(name); err != nil {
			t.Errorf("FAULTS_REPORT: %v", err)
		}
	}
	if err := s.writePage(); err != nil {
		t.Errorf("FAULTS_PAGE: %v", err)
	}
}

// keep writes the report, after what it has of the same commit already: many runs can be made in parts.
func (s *summary) keep(name string) error {
	var before summary
	b, err := os.ReadFile(name)
	if err == nil {
		err = json.Unmarshal(b, &before)
	} else if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err != nil {
		return err
	}
	if before.Commit == s.Commit {
		s.Cases = append(before.Cases, s.Cases...)
	}
	if b, err = json.MarshalIndent(s, "", "  "); err != nil {
		return err
	}
	return os.WriteFile(name, append(b, '\n'), 0o644)
}
