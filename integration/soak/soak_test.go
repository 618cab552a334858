//go:build soak

package soak

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ottla/integration/lake"
	"ottla/integration/process"
	"ottla/integration/volume"
)

var (
	length = flag.Duration("for", 2*time.Hour, "how long the load runs")
	seed   = flag.Uint64("seed", 1, "chooses the faults")
	outDir = flag.String("out", "../../bin/soak", "directory for the samples, profiles and logs")
)

// patience turns a hang into a failure. It is far longer than any fault.
const patience = 4 * time.Minute

// soak is one run.
type soak struct {
	*testing.T
	*cluster
	queues
	pyiceberg *lake.Program

	load         context.Context // ends when no more rounds are to begin
	running      sync.WaitGroup
	activities   []*activity
	failedRounds *log.Logger
}

// activity is a kind of work that is repeated in rounds.
type activity struct {
	name           string
	done, failures int
}

func TestSoak(t *testing.T) {
	// Go compiles pprof at its first use, which would otherwise hold up the samples for minutes.
	must(t, process.Run(exec.CommandContext(t.Context(), "go", "tool", "-n", "pprof")).Err)
	s := &soak{T: t, pyiceberg: lake.StartReader(t, "pyiceberg"), cluster: startCluster(t)}
	s.failedRounds = log.New(create(t, "failed-rounds.log"), "", log.LstdFlags)
	streams := s.createStreams()
	s.createQueues()

	var stop context.CancelFunc
	s.load, stop = context.WithTimeout(t.Context(), *length)
	defer s.running.Wait()
	defer stop()
	for _, st := range streams {
		st.start()
	}
	s.startJobs()
	s.startChurn()
	s.startTopicRestores(streams)
	figures := s.startSampling()
	s.injectFaults()
	stop()
	s.running.Wait()

	for _, st := range streams {
		st.auditAtRest("last")
	}
	var report strings.Builder
	fmt.Fprintf(&report, "%v with seed %d\n\n| activity | rounds | failed |\n|---|---|---|\n", *length, *seed)
	for _, a := range s.activities {
		fmt.Fprintf(&report, "| %s | %d | %d |\n", a.name, a.done+a.failures, a.failures)
		if a.done <= a.failures {
			s.fail("%s: only %d of %d rounds succeeded", a.name, a.done, a.done+a.failures)
		}
	}
	fmt.Fprintf(&report, "\n%s\n%s", figures.judge(), s.finalHealth(streams))
	fmt.Print(report.String())
	must(t, os.WriteFile(outPath("report.md"), []byte(report.String()), 0o644))
	s.restoreCluster(streams)
}

// fail fails the test, and says so at once. The run goes on, so that it still yields its figures.
func (s *soak) fail(format string, args ...any) {
	log.Printf("FAILED: "+format, args...)
	s.Fail()
}

// repeat runs rounds until the load ends, with a pause after each. Every round gets a new name for what
// it creates. A fault may fail a round, but most must succeed, and one within every 2*patience.
func (s *soak) repeat(name string, pause time.Duration, round func(ctx context.Context, name string) error) {
	a := &activity{name: name}
	s.activities = append(s.activities, a)
	s.running.Go(func() {
		succeeded := time.Now()
		for i := 0; s.load.Err() == nil; i++ {
			ctx, cancel := context.WithTimeout(s.Context(), patience)
			err := round(ctx, fmt.Sprintf("%s-%d", name, i))
			cancel()
			if err == nil {
				a.done++
				succeeded = time.Now()
			} else {
				a.failures++
				s.failedRounds.Printf("%s-%d: %v", name, i, err)
			}
			if time.Since(succeeded) > 2*patience {
				s.fail("%s has stopped working: %v", name, err)
				return
			}
			sleep(s.load, pause)
		}
	})
}

// retry repeats a step until it succeeds, or patience has run out.
func (s *soak) retry(step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	for {
		err := step(ctx)
		if err == nil || !sleep(ctx, 2*time.Second) {
			return err
		}
	}
}

// require is retry for a step that must succeed.
func (s *soak) require(name string, step func(context.Context) error) {
	if err := s.retry(step); err != nil {
		s.fail("%s: %v", name, err)
	}
}

// sleep reports whether the whole time has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// injectFaults has one node at a time suffer a fault, until the load ends. Every four faults include
// each kind. The first node is never killed or restarted, because that would hide its leaks.
func (s *soak) injectFaults() {
	random := rand.New(rand.NewPCG(*seed, 0))
	kinds := []string{"kill", "restart", "pause", "slow volume"}
	for i := 0; sleep(s.load, time.Duration(60+random.IntN(120))*time.Second); i++ {
		if i%len(kinds) == 0 {
			random.Shuffle(len(kinds), func(a, b int) { kinds[a], kinds[b] = kinds[b], kinds[a] })
		}
		kind, victim := kinds[i%len(kinds)], random.IntN(3)
		if kind == "kill" || kind == "restart" {
			victim = 1 + random.IntN(2)
		}
		n, lasts := s.Nodes[victim], time.Duration(5+random.IntN(35))*time.Second
		log.Printf("fault %d: %s, node %d, for %v", i+1, kind, n.NodeID, lasts)
		switch kind {
		case "kill":
			s.whileDown(n, n.Kill, lasts)
		case "restart":
			s.whileDown(n, func() { s.Stop(n) }, lasts)
		case "pause":
			must(s.T, n.Signal(syscall.SIGSTOP))
			time.Sleep(lasts)
			must(s.T, n.Signal(syscall.SIGCONT))
		case "slow volume":
			must(s.T, s.volumes[victim].Limit(volume.Limits{LatencyMs: 200, IOPS: 50, MBPerS: 2}))
			time.Sleep(lasts)
			must(s.T, s.volumes[victim].Limit(volume.Baseline))
		}
	}
}

func (s *soak) whileDown(n *process.Node, end func(), lasts time.Duration) {
	end()
	time.Sleep(lasts)
	s.Start(n)
	s.AwaitReady(n)
}

// finalHealth waits until health has neither a finding nor a notice, and returns its output. That can take
// longer than the retention, so the streams are written meanwhile, or the restore would have no records.
func (s *soak) finalHealth(streams []*stream) (output string) {
	var stop context.CancelFunc
	s.load, stop = context.WithCancel(s.Context())
	defer s.running.Wait()
	defer stop()
	for _, st := range streams {
		s.repeat("last-write-"+st.topic, time.Second, st.write)
	}
	check := func(context.Context) error {
		r := s.Try("cluster", "health", "--check")
		output = r.Stdout
		if r.Err == nil && strings.Count(output, "\n") != 1 {
			return fmt.Errorf("more than one line:\n%s", output)
		}
		return r.Err
	}
	err := s.retry(check)
	if err != nil { // leaderships of internal topics return five minutes after a fault, which exceeds patience
		err = s.retry(check)
	}
	if err != nil {
		s.fail("health: %v", err)
	}
	return output
}
