package sim

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
)

var (
	seeds       = flag.Int("seeds", 0, "how many seeds are played; 0: a few")
	seed        = flag.Uint64("seed", 1, "the first of them; the next ones follow")
	events      = flag.Int("events", 2000, "events of a seed before everything heals, at least")
	twice       = flag.Bool("twice", false, "play each seed twice and compare the traces")
	verbose     = flag.Bool("watch", false, "tell every event")
	replicated  = flag.Bool("replicated", false, "with records that are written, replicated and read")
	tiered      = flag.Bool("tiered", false, "the same with tiered storage")
	disklessRun = flag.Bool("diskless", false, "the same with diskless topics")
	sickShare   = flag.Float64("sick", 0.25, "the share of replicated seeds that have sick nodes, from 0 to 1")
	shards      = flag.Int("shards", 1, "how many processes share the seeds")
	shard       = flag.Int("shard", -1, "which of them this one is; set by the first process")
)

var maxFailures = flag.Int("failures", 3, "how many seeds may fail before no more are played")

// play runs one seed in a test of its own: crypto/rand is seeded for its duration.
func play(t *testing.T, n uint64, watch io.Writer) (r Result) {
	t.Run(fmt.Sprint(n), func(t *testing.T) {
		cryptotest.SetGlobalRandom(t, n)
		o := Options{Events: *events, Watch: watch, Tiered: *tiered || *disklessRun, Diskless: *disklessRun}
		o.FetchAhead = !isKept(n)
		o.DefaultMinISR = n%3 == 0 && !isKept(n) && !slices.Contains(keptDiskless, n) && !slices.Contains(keptSick, n)
		if *sickShare == 1 || !isKept(n) {
			o.SickShare = *sickShare
		}
		if o.Replicated = *replicated || o.Tiered; !o.Replicated {
			r = Run(n, o)
			return
		}
		synctest.Test(t, func(*testing.T) { r = Run(n, o) })
	})
	return r
}

// TestSeeds plays seeds. One that fails prints how it is repeated.
func TestSeeds(t *testing.T) {
	n := *seeds
	if n == 0 {
		if n = few; *replicated {
			n = few / 2
		}
		if *tiered || *disklessRun {
			n = few / 12
		}
		if testing.Short() {
			n /= 5
		}
	}
	if *shards > 1 && *shard < 0 {
		runShards(t, n)
		return
	}
	var watch io.Writer
	if *verbose {
		watch = os.Stdout
	}
	mode := ""
	if *replicated {
		mode = fmt.Sprintf(" REPLICATED=1 SICK=%v", *sickShare)
	}
	if *tiered {
		mode = " TIERED=1"
	}
	if *disklessRun {
		mode = " DISKLESS=1"
	}
	var total Coverage
	var all uint64
	failures := 0
	for k := range uint64(n) {
		if *shards > 1 && k%uint64(*shards) != uint64(*shard) {
			continue
		}
		this := *seed + k
		r := play(t, this, watch)
		total.Add(r.Coverage)
		all = (all ^ r.Hash) * fnvPrime
		if *twice {
			if again := play(t, this, nil); again.Hash != r.Hash {
				t.Errorf("seed %d: the trace is %016x, and %016x the second time", this, r.Hash, again.Hash)
			} else {
				total.Repeated++
			}
		}
		if r.Err != nil {
			t.Errorf("seed %d: %v\n%s\nthe last events:\n%s\nrepeat: make sim SEED=%d%s", this, r.Err, r.Plan, r.Tail, this, mode)
			if failures++; failures >= *maxFailures {
				break
			}
		}
	}
	if *shard >= 0 {
		counts, err := json.Marshal(total)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Println(coverageLine + string(counts))
	}
	checkCoverage(t, total)
	t.Logf("%d seeds from %d on, traces %016x\n%s", n, *seed, all, total)
}

// checkCoverage fails if many tiered, diskless or sick seeds have left something unexercised.
func checkCoverage(t *testing.T, c Coverage) {
	var missing []string
	if *disklessRun {
		missing = c.missingFromDiskless()
	} else if *tiered {
		missing = c.missingFromTiered()
	} else if c.SickRuns >= 200 {
		missing = c.missingFromSick()
	}
	if c.Seeds >= 200 && len(missing) > 0 {
		t.Errorf("%d seeds have had no %q", c.Seeds, missing)
	}
}

// TestReplicatedSeeds plays seeds with records that are written, replicated and read.
func TestReplicatedSeeds(t *testing.T) { withReplication(t, TestSeeds) }

// TestTieredSeeds plays seeds with tiered storage.
func TestTieredSeeds(t *testing.T) { withTiering(t, TestSeeds) }

// TestDisklessSeeds plays seeds with diskless topics.
func TestDisklessSeeds(t *testing.T) { withDiskless(t, TestSeeds) }

func withDiskless(t *testing.T, test func(*testing.T)) {
	defer func(was bool) { *disklessRun = was }(*disklessRun)
	*disklessRun = true
	test(t)
}

func withTiering(t *testing.T, test func(*testing.T)) {
	defer func(was bool) { *tiered = was }(*tiered)
	*tiered = true
	test(t)
}

func withSickShare(t *testing.T, share float64, test func(*testing.T)) {
	defer func(was float64) { *sickShare = was }(*sickShare)
	*sickShare = share
	withReplication(t, test)
}

func withReplication(t *testing.T, test func(*testing.T)) {
	defer func(was bool) { *replicated = was }(*replicated)
	*replicated = true
	test(t)
}
