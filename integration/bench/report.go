package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"text/tabwriter"
)

// report holds the counted runs, by workload and variant.
type report struct {
	runs map[string]map[string][]measured
	// unsteady lists the workloads in which Apache Kafka was still getting cheaper when its warm-up ended.
	unsteady []string
}

func newReport() *report { return &report{runs: map[string]map[string][]measured{}} }

func (r *report) add(w workload, v variant, m measured) {
	if r.runs[w.name] == nil {
		r.runs[w.name] = map[string][]measured{}
	}
	m.Unsteady = slices.Contains(r.unsteady, w.name)
	r.runs[w.name][v.name] = append(r.runs[w.name][v.name], m)
}

// series returns one figure of every run of a variant.
func (r *report) series(w workload, v variant, of func(measured) float64) (values []float64) {
	for _, m := range r.runs[w.name][v.name] {
		values = append(values, of(m))
	}
	return values
}

func cpuOf(m measured) float64     { return m.CPUPerUnit }
func secondsOf(m measured) float64 { return m.Seconds }
func rateOf(m measured) float64    { return m.MBPerS }
func memoryOf(m measured) float64  { return m.RSSMB }

func figureNamed(name string) func(measured) float64 {
	return func(m measured) float64 {
		return m.Figures[slices.IndexFunc(m.Figures, func(f figure) bool { return f.Name == name })].Value
	}
}

// printWorkload prints the median of each figure, and how the variants compare.
func (r *report) printWorkload(to io.Writer, w workload) {
	middle := func(v variant, of func(measured) float64) float64 { return r.middle(w.name, v, of) }
	variants := w.measured()
	fmt.Fprintf(to, "\n%s: %s (median of %d)\n", w.name, w.what, len(r.runs[w.name][variants[0].name]))
	if w.unit != "" {
		t := tabwriter.NewWriter(to, 0, 0, 2, ' ', tabwriter.AlignRight)
		fmt.Fprintf(t, "\tCPU s per %s\tseconds\tMB/s\tRSS MB\t\n", w.unit)
		for _, v := range variants {
			fmt.Fprintf(t, "%s\t%.3f\t%.2f\t%.0f\t%.0f\t\n",
				v.name, middle(v, cpuOf), middle(v, secondsOf), middle(v, rateOf), middle(v, memoryOf))
		}
		_ = t.Flush() // standard output: a reader that is gone needs no table
	}
	for _, v := range variants {
		for _, f := range r.runs[w.name][v.name][0].Figures {
			all := r.series(w, v, figureNamed(f.Name))
			fmt.Fprintf(to, "  %s: %s: %.2f (%.2f to %.2f)%s\n",
				v.name, f.Name, median(all), slices.Min(all), slices.Max(all), w.targets[f.Name].verdict(median(all)))
		}
	}
	if w.goalS > 0 {
		took := middle(ottlaDefault, secondsOf)
		fmt.Fprintf(to, "  %s: %.2f s%s\n", ottlaDefault.name, took, verdict(took, w.goalS))
	}
	if w.goalMB > 0 {
		held := middle(ottlaDefault, memoryOf)
		fmt.Fprintf(to, "  %s: %.0f MB%s\n", ottlaDefault.name, held, verdict(held, w.goalMB))
	}
	name, of := "CPU", cpuOf
	if w.compared != "" {
		name, of = w.compared, figureNamed(w.compared)
	}
	for _, c := range w.comparisons {
		if *alone && (c.ours.broker.isPeer() || c.theirs.broker.isPeer()) {
			continue
		}
		if middle(c.theirs, of) == 0 {
			fmt.Fprintf(to, "  %s / %s (%s): no ratio, because the latter is 0\n", c.ours.name, c.theirs.name, name)
			continue
		}
		ratio := middle(c.ours, of) / middle(c.theirs, of)
		fmt.Fprintf(to, "  %s / %s (%s): %.3f%s\n", c.ours.name, c.theirs.name, name, ratio, verdict(ratio, c.goal))
	}
}

// verdict says whether a value is within its target. A target of 0 is none.
func verdict(value, target float64) string {
	switch {
	case target == 0:
		return ""
	case value <= target:
		return fmt.Sprintf(" (target %g: met)", target)
	}
	return fmt.Sprintf(" (target %g: missed)", target)
}

// figureTarget is an upper or a lower limit for a figure. The zero value is none.
type figureTarget struct{ atMost, atLeast float64 }

func (t figureTarget) verdict(value float64) string {
	switch {
	case t.atLeast == 0:
		return verdict(value, t.atMost)
	case value >= t.atLeast:
		return fmt.Sprintf(" (target at least %g: met)", t.atLeast)
	}
	return fmt.Sprintf(" (target at least %g: missed)", t.atLeast)
}

// writeJSON writes every counted run.
func (r *report) writeJSON(path string) error {
	b, err := json.MarshalIndent(r.runs, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(b, '\n'), 0o644)
}
