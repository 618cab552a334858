package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ottla/internal/base/bootstrap"
	"ottla/protocol"
)

// forming is the first phase of a run, in which empty nodes decide whether to bootstrap a cluster. The
// decisions are those of package bootstrap. The dials of package membership are modelled, one event each.
// The phase has its own clock and dice, so it does not change what the rest of a seed plays.
type forming struct {
	*simulation
	drop     float64       // the probability that a dial fails
	delay    time.Duration // of a dial, at most
	clusters int           // bootstrapped so far
}

const (
	formingRound  = 250 * time.Millisecond // between two rounds over the seeds
	formingStream = 5                      // of the random numbers of a seed
)

// playForming plays both ways to a second cluster.
func (s *simulation) playForming(dice *rand.Rand) {
	for _, play := range []func(*forming){(*forming).bootstrapTogether, (*forming).returnEmpty} {
		r := swarm{dice}
		f := &forming{
			simulation: &simulation{dice: dice, trace: s.trace, cover: s.cover, err: s.err},
			drop:       r.chance(0.001, 0.2), delay: r.duration(50*time.Microsecond, 30*time.Millisecond),
		}
		play(f)
		s.trace, s.cover, s.err = f.trace, f.cover, f.err
	}
}

// runUntil plays events until done returns true, and reports whether that has happened by the deadline.
func (f *forming) runUntil(deadline time.Duration, done func() bool) bool {
	for f.err == nil && !done() && len(f.queue.heap) > 0 && f.queue.heap[0].at <= deadline {
		e := f.queue.pop()
		f.now = e.at
		e.run()
	}
	return done()
}

func (f *forming) upTo(d time.Duration) time.Duration { return time.Duration(f.dice.Int64N(int64(d))) }

func (f *forming) newCluster() string {
	f.clusters++
	return fmt.Sprint("cluster-", f.clusters)
}

// host is a node that starts empty with --join and --bootstrap-expect.
type host struct {
	protocol.Node
	name      string
	running   bool
	hairpin   bool   // it can dial its own address
	announced string // the cluster id in its Hello
	cluster   string // the one that it has bootstrapped or joined
}

// bootstrapTogether gives the same list to its nodes and to up to two nodes that it does not name.
func (f *forming) bootstrapTogether() {
	listed, unlisted := 1+f.dice.IntN(5), f.dice.IntN(3)
	f.cover.UnlistedNodes += unlisted
	hosts := make([]*host, listed+unlisted)
	for i := range hosts {
		h := &host{name: fmt.Sprint("host ", i), hairpin: !f.chance(0.1)}
		h.Node = protocol.Node{ID: protocol.NoBroker, Roles: protocol.RoleController}
		h.Directory[0], h.Directory[1] = byte(f.dice.Uint32()), byte(1+i)
		hosts[i] = h
		f.after(f.upTo(2*time.Second), func() {
			f.say("%s starts empty; in its list: %t", h.name, i < listed)
			h.running = true
			f.joinRound(h, hosts[:listed])
		})
	}
	formed := func() bool { return !slices.ContainsFunc(hosts, func(h *host) bool { return h.cluster == "" }) }
	f.runUntil(5*time.Second, formed)
	f.drop = 0
	if !f.runUntil(time.Minute, formed) {
		f.fail(errors.New("no progress: the empty nodes have not formed a cluster"))
	}
}

// askAll dials the seeds one after the other. It ends early if visit returns true for one that answers.
func (f *forming) askAll(h *host, seeds []*host, visit func(*host) bool, done func([]bootstrap.Answer)) {
	var answers []bootstrap.Answer
	var next func()
	next = func() {
		if len(answers) == len(seeds) {
			done(answers)
			return
		}
		f.after(f.upTo(f.delay), func() {
			seed := seeds[len(answers)]
			a := bootstrap.Answer{Own: seed == h}
			if seed.running && !f.chance(f.drop) && (seed != h || h.hairpin) {
				if visit(seed) {
					return
				}
				a.Reached, a.ClusterID, a.Node = true, seed.announced, seed.Node
			}
			answers = append(answers, a)
			next()
		})
	}
	next()
}

func (f *forming) joinRound(h *host, seeds []*host) {
	again := func() { f.after(formingRound, func() { f.joinRound(h, seeds) }) }
	join := func(seed *host) bool {
		if h.cluster = seed.cluster; h.cluster != "" {
			h.announced = h.cluster
			f.say("%s joins %s", h.name, h.cluster)
		}
		return h.cluster != ""
	}
	f.askAll(h, seeds, join, func(answers []bootstrap.Answer) {
		founders, err := bootstrap.Founders(h.Node, len(seeds), answers)
		if err != nil {
			again()
			return
		}
		h.announced = "announced by " + h.name
		f.askAll(h, seeds, func(*host) bool { return false }, func(answers []bootstrap.Answer) {
			if !bootstrap.Confirmed(h.Node, founders, answers) {
				h.announced = ""
				again()
				return
			}
			h.cluster = f.newCluster()
			h.announced = h.cluster
			f.say("%s bootstraps %s", h.name, h.cluster)
			if f.clusters > 1 {
				f.fail(fmt.Errorf("OneClusterIsBootstrapped: %s has bootstrapped a second one", h.name))
			}
		})
	})
}
