package cluster

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

var forwardSeeds = flag.Uint64("forward-seeds", 2, "how many seeds TestForwardingUnderRandomFaults plays")

// A seed chooses the faults, the commands and their times. It does not fix the order of goroutines.
func TestForwardingUnderRandomFaults(t *testing.T) {
	for seed := range *forwardSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := forwardStress{forwardingRig(t, 3, 3), rand.New(rand.NewPCG(seed, 0))}
				latency := s.upTo(40 * time.Millisecond)
				s.target.network.SetLatency(latency)
				check := s.countInto(3, 70*time.Millisecond, nil, nil)
				for round := range 4 {
					var running sync.WaitGroup
					command, delay := s.command(round), s.upTo(2*time.Second)
					running.Go(func() {
						time.Sleep(delay)
						resp, err := s.ask(command)
						t.Logf("%s: error %v, refused %v", command, err, resp.Refused)
					})
					if command.Op == api.Promote {
						s.awaitHold()
					}
					time.Sleep(s.upTo(4 * latency)) // the first fault meets new producers
					s.fault()
					running.Wait()
					time.Sleep(s.upTo(10 * time.Second))
				}
				time.Sleep(30 * time.Second)
				s.must(api.Request{Op: api.Promote})
				s.must(api.Request{Op: api.Delete, Force: true}) // the source may have forwards that were retried here
				time.Sleep(time.Second)
				check()
			})
		})
	}
}

type forwardStress struct {
	*mirrorRig
	random *rand.Rand
}

func (s forwardStress) upTo(d time.Duration) time.Duration {
	return time.Duration(s.random.Int64N(int64(d) + 1))
}

func (s forwardStress) command(round int) api.Request {
	if round < 2 {
		return api.Request{Op: api.Alter, Settings: &state.Settings{BytesPerSecond: 1<<30 + int64(round)}}
	}
	return api.Request{Op: api.Promote, Force: s.random.IntN(4) == 0}
}

// awaitHold returns when the topic is no longer forwarding, or after a while, since the command may be refused.
func (s forwardStress) awaitHold() {
	cl := s.target.all.client(s.t)
	defer cl.Close()
	for start := time.Now(); time.Since(start) < 20*time.Second; time.Sleep(10 * time.Millisecond) {
		resp, err := mirroradmin.AskMirror(s.t.Context(), cl, api.Request{Op: api.Describe})
		if err == nil && resp.Mirrors[0].Topics[0].State != state.Forwarding {
			return
		}
	}
}

// fault breaks something, and repairs it.
func (s forwardStress) fault() {
	side := []*mirrorSide{s.source, s.target}[s.random.IntN(2)]
	kind, i, lasts := s.random.IntN(4), s.random.IntN(3), s.upTo(20*time.Second)
	s.t.Logf("fault %d at %s for %v", kind, side.host(i), lasts)
	switch kind {
	case 0:
		side.restart(i)
		return
	case 1:
		side.isolate(i)
	case 2:
		s.setReachable(false)
	case 3:
		side.network.Cut(s.source.host(i), s.target.host(s.random.IntN(3)))
	}
	time.Sleep(lasts)
	side.heal()
	s.setReachable(true)
}
