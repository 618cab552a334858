//go:build faults

package faults

import (
	"cmp"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// fault is one case of the suite.
type fault struct {
	id    string // of the catalogue (C05), or a word for a case that belongs to none
	name  string // what happens to the node
	needs []need // what the machine and the build must have
	runs  int    // how often without RUNS; 0 is once, always
	named bool   // it runs only if CASE names it
	run   func(r *rig)
}

// matches reports whether a word of CASE selects the case. The word is an id, or a pattern such as sick-*.
func (f fault) matches(word string) bool {
	matched, err := path.Match(strings.ToLower(word), strings.ToLower(f.id))
	return err == nil && matched
}

// catalogue is every case, in the order in which they run.
func catalogue() []fault {
	return slices.Concat(killCases(), powerCases(), roomCases(), deviceCases(), tailCases(), fileCases(),
		folderCases(), stepCases(), quorumCases(), sessionCases(), memberCases(), replicaCases(), directoryCases(),
		leaderCases(), linkCases(), moveCases(), lossCases(), starvedCases(), damageCases(), startCases(),
		groupCases(), shareCases(), transactionCases(), plantedCases(), proofCases(), readyCases(), hostCases(),
		directCases(), burstCases(), cloudCases(), readerCases(), memoryLimitCases(), sickCases(), busyCases(),
		topicCopyCases())
}

// TestFaults runs the cases that CASE names, without it all but those that have to be named, RUNS times each and for as long as FOR says where repeating makes sense.
func TestFaults(t *testing.T) {
	cases := catalogue()
	wanted := strings.FieldsFunc(os.Getenv("CASE"), func(c rune) bool { return c == ',' || c == ' ' })
	for _, w := range wanted {
		if !slices.ContainsFunc(cases, func(c fault) bool { return c.matches(w) }) {
			t.Fatalf("CASE=%s: there is no such case", w)
		}
	}
	seed := uint64(time.Now().UnixNano())
	if s := os.Getenv("SEED"); s != "" {
		var err error
		if seed, err = strconv.ParseUint(s, 10, 64); err != nil {
			t.Fatalf("SEED: %v", err)
		}
	}
	least, err := time.ParseDuration(cmp.Or(os.Getenv("FOR"), "0"))
	if err != nil {
		t.Fatalf("FOR: %v", err)
	}
	sum := newSummary(seed)
	t.Cleanup(func() { sum.write(t) })
	for _, c := range cases {
		isDefault := len(wanted) == 0 && !c.named
		if isDefault || slices.ContainsFunc(wanted, c.matches) {
			playFor(t, least, c, seed, sum)
		}
	}
}

// playFor plays a case, and one that can be repeated again and again with the next seeds, until it has taken some time or has not held.
func playFor(t *testing.T, least time.Duration, c fault, seed uint64, sum *summary) {
	for began := time.Now(); ; seed++ {
		played := false // and not skipped
		held := t.Run(c.id, func(t *testing.T) { runFault(t, c, seed, sum); played = true })
		if !held {
			t.Logf("%s: SEED=%d", c.id, seed)
		}
		if !held || !played || c.runs == 0 || time.Since(began) >= least {
			return
		}
	}
}

func runFault(t *testing.T, c fault, seed uint64, sum *summary) {
	r := &rig{T: t, outcome: sum.begin(c, seed), runs: runsOf(t, c), rnd: rand.New(rand.NewPCG(seed, 0))}
	r.outcome.Runs = r.runs
	t.Cleanup(func() { sum.end(t, r.outcome) })
	for _, n := range c.needs {
		if missing := n(); missing != "" {
			r.outcome.Reason = missing
			t.Skip(missing)
		}
	}
	r.dir = workFolder(t)
	c.run(r)
}

// runsOf is how often the case repeats its fault.
func runsOf(t *testing.T, c fault) int {
	s := os.Getenv("RUNS")
	if s == "" || c.runs == 0 {
		return max(1, c.runs)
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 {
		t.Fatalf("RUNS=%s: want a count", s)
	}
	return n
}
