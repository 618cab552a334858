package operator

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seedCount = flag.Int("seeds", 6, "how many seeds to play")
	shards    = flag.Int("shards", 1, "how many processes play them")
	shard     = flag.Int("shard", -1, "which of those processes this is")
	without   = flag.String("without", "", "the names of steps to leave out, with commas between them")
	kinds     = flag.String("kinds", "store,migration,undo,live,growth", "the kinds of history that each seed plays")
	watch     = flag.Bool("watch", false, "print the steps and the nodes' logs as they happen")
)

// countsLine begins the line in which a shard reports its counts.
const countsLine = "COUNTS "

func TestHistories(t *testing.T) {
	counts := map[string]int{}
	if *shards > 1 && *shard < 0 {
		runShards(t, counts)
	} else {
		for i := max(0, *shard); i < *seedCount; i += *shards {
			p := newPlan(*firstSeed+uint64(i), strings.Split(*without, ",")...)
			for _, kind := range strings.Split(*kinds, ",") {
				if v := run(t, kind, p, counts); v != nil {
					t.Error(v.report)
				}
			}
		}
	}
	if *shard >= 0 {
		text, _ := json.Marshal(counts)
		fmt.Println(countsLine + string(text))
		return
	}
	for kind, outcomes := range map[string][]string{"undo": undoOutcomes, "live": liveOutcomes} {
		for _, outcome := range outcomes {
			if counts["histories: "+kind] >= coverageSeeds && *without == "" && counts[kind+": "+outcome] == 0 {
				t.Errorf("no history has reached the outcome %q", outcome)
			}
		}
	}
	var lines []string
	for _, event := range slices.Sorted(maps.Keys(counts)) {
		lines = append(lines, fmt.Sprintf("%8d %s", counts[event], event))
	}
	t.Logf("%d seeds from %d on:\n%s", *seedCount, *firstSeed, strings.Join(lines, "\n"))
}

// run plays one history in a bubble of its own.
func run(t *testing.T, kind string, p plan, counts map[string]int) (v *violation) {
	play := map[string]func(plan, *trace) *violation{
		"store": play, "migration": playMigration, "undo": playUndo, "live": playLive, "growth": playGrowth,
	}[kind]
	if play == nil {
		t.Fatalf("%q is no kind of history", kind)
	}
	tr := &trace{counts: counts}
	if *watch {
		tr.live = os.Stdout
	}
	// A goroutine that spins, or waits for a mutex, stops the bubble's clock.
	hang := time.AfterFunc(10*time.Minute, func() { panic(fmt.Sprintf("seed %d hangs\n%s", p.seed, tr)) })
	defer hang.Stop()
	synctest.Test(t, func(*testing.T) { v = play(p, tr) })
	tr.count("histories: " + kind)
	if v != nil {
		tr.count("histories that have failed")
	}
	return v
}

// runShards plays the seeds in processes with one thread each, because a bubble gains little from a second.
func runShards(t *testing.T, total map[string]int) {
	var mu sync.Mutex
	var running sync.WaitGroup
	for k := range *shards {
		cmd := exec.Command(os.Args[0], "-test.run=^TestHistories$", "-test.timeout=6h", "-without="+*without,
			"-kinds="+*kinds, fmt.Sprint("-seed=", *firstSeed), fmt.Sprint("-seeds=", *seedCount),
			fmt.Sprint("-shards=", *shards), fmt.Sprint("-shard=", k))
		cmd.Env = append(os.Environ(), "GOGC=off", "GOMEMLIMIT=512MiB", "GOMAXPROCS=1")
		running.Go(func() {
			output, err := cmd.CombinedOutput()
			mu.Lock()
			defer mu.Unlock()
			before, rest, _ := strings.Cut(string(output), countsLine)
			line, after, _ := strings.Cut(rest, "\n")
			var counts map[string]int
			if json.Unmarshal([]byte(line), &counts) != nil || err != nil {
				t.Errorf("shard %d: %v\n%s%s", k, err, before, after)
			}
			for event, n := range counts {
				total[event] += n
			}
		})
	}
	running.Wait()
}
