//go:build faults

package faults

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
)

// row is all runs of one case.
type row struct {
	outcome
	violations, skipped int
}

// page is the report for people, in Markdown.
func (s *summary) page() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, `# Reliability

What ottla was put through, and what came of it. Real processes serve clients that write and read all the time, while nodes are killed, paused, cut off from one another and from power, and their disks fail.
Afterwards everything that a client was told is held against what the logs have: no acknowledged record may be lost, doubled or elsewhere than it was said to be, readers may meet no gap and no step back, a
client that retries may be told of no error, and all replicas of a partition must have the same bytes up to the high watermark. Races and forms that chance would hardly bring about are shown by deterministic tests, which
the table names.

This page is written by the suite, at commit %s, on a machine with %d processors that nodes, clients and the suite share%s. Figures are milliseconds, and tell of that machine too. To repeat it:

`+"```sh"+`
make faults RUNS=3 FOR=1m CASE=%s FAULTS_REPORT=out/faults.json FAULTS_PAGE=docs/reliability.md
`+"```"+`

| case | what happens | runs | seconds | faults | records acknowledged | result | figures |
|---|---|---|---|---|---|---|---|
`, s.Commit, runtime.NumCPU(), busy(), strings.Join(s.ids(), ","))
	for _, id := range s.ids() {
		r := s.row(id)
		fmt.Fprintf(&b, "| %s | %s | %d | %.0f | %d | %d | %s | %s |\n", r.ID, r.Name, r.Runs, r.Seconds, r.Faults, r.Counts.Acked, r.result(), r.figures())
	}
	b.WriteString(figuresOfPage)
	return b.Bytes()
}

const figuresOfPage = `
What the figures are (median, and the largest of all runs):

- gap: the longest time in which a client that retries was acknowledged nothing, from the fault on; gap raw: the same for one that asks for the new leader at once.
- fresh write: from the fault until a new client has written to the partition; other leader: until the other nodes named one.
- fenced: until the cluster has taken the broker out of service.
- slowest: the longest time that a single acknowledgement took, counted from when it was asked for.
- closed: until nobody keeps a connection to machines that have vanished without a word.
- commits back: until members of a group have committed again.
- repaired: from damage to up to twelve replicas until all are in sync again, with a scrub every second.
- apart: how long it took to cut the power of all disks, which is begun at one moment.
`

// busy tells how many threads wanted a processor of late: with more of them than processors, figures are about waiting.
func busy() string {
	b, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return ""
	}
	load, _, _ := strings.Cut(string(b), " ")
	return " (load average " + load + " at the end)"
}

// ids are the cases in the order in which they ran first.
func (s *summary) ids() (ids []string) {
	for _, o := range s.Cases {
		if !slices.Contains(ids, o.ID) {
			ids = append(ids, o.ID)
		}
	}
	return ids
}

func (s *summary) row(id string) row {
	r := row{outcome: outcome{ID: id, Samples: map[string][]float64{}}}
	for _, o := range s.Cases {
		if o.ID != id {
			continue
		}
		r.Name = o.Name
		switch o.Verdict {
		case "skipped":
			r.skipped, r.Reason = r.skipped+1, o.Reason
			continue
		case "violation":
			r.violations++
		}
		r.Runs += o.Runs
		r.Seconds += o.Seconds
		r.Faults += o.Faults
		r.Counts.Add(o.Counts)
		for name, all := range o.Samples {
			r.Samples[name] = append(r.Samples[name], all...)
		}
	}
	return r
}

func (r *row) result() string {
	switch {
	case r.violations > 0:
		return "**violated**"
	case r.Runs == 0:
		return "not run: " + r.Reason
	}
	return "held"
}

func (r *row) figures() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(r.Samples)) {
		values := slices.Sorted(slices.Values(r.Samples[name]))
		all = append(all, fmt.Sprintf("%s %.0f, %.0f", strings.ReplaceAll(strings.TrimSuffix(name, "_ms"), "_", " "), values[len(values)/2], values[len(values)-1]))
	}
	return strings.Join(all, "; ")
}
