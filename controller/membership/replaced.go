package membership

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/quorum"
	"ottla/internal/base/bootstrap"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// This file has a node's side of a replaced disk; see "Replaced disks" in DESIGN.md.

const (
	// slowRefusal is how long a request may take until it counts as having waited for a controller.
	slowRefusal = 2 * time.Second
	// refusalGap is longer than the pause between any two attempts of a node that is running.
	refusalGap = 2 * slowSearchInterval
)

// refusal is one answer of the active controller that a node's id is in use.
type refusal struct {
	err        error // nil: the attempt had another outcome
	sent       time.Time
	controller protocol.BrokerID
	term       protocol.Term // if the node knows it
}

// refusals measures for how long one active controller has refused a node its id without interruption.
// Each new controller gives the previous holder of the id a whole session, and no session expires while
// there is no controller, so anything else starts the count again.
type refusals struct {
	mu          sync.Mutex
	first, last time.Time
	latest      refusal
}

func (r *refusals) note(next refusal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !errors.Is(next.err, kerr.DuplicateBrokerRegistration) {
		next = refusal{}
	}
	now := time.Now()
	if next.err == nil || r.latest.err == nil || next.controller != r.latest.controller || next.term != r.latest.term ||
		now.Sub(next.sent) > slowRefusal || now.Sub(r.last) > refusalGap {
		r.first = now
	}
	r.last, r.latest = now, next
}

// expectSince starts the count again if there has been no refusal since t.
func (r *refusals) expectSince(t time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last.Before(t) {
		r.latest = refusal{}
	}
}

// outlasting returns the refusal if it has lasted for timeout.
func (r *refusals) outlasting(timeout time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last.Sub(r.first) < timeout {
		return nil
	}
	return r.latest.err
}

// replacementTimeout is longer than the active controller needs to notice that the previous holder of an
// id has stopped.
func replacementTimeout(session time.Duration) time.Duration {
	return 2*max(session, quorum.ReplaceableAfter) + time.Second
}

// noteJoinResponse takes the response to a Join that a search has repeated.
func (p *Peers) noteJoinResponse(r refusal) {
	if !errors.Is(r.err, kerr.NotController) { // a search asks all nodes, and only one decides
		p.self.refusals.note(r)
	}
}

// failIfReplaced stops a node whose id has gone to another directory that is in use.
func (m *Member) failIfReplaced() {
	if err := m.self.refusals.outlasting(replacementTimeout(m.timing.own)); err != nil {
		m.o.Failure.Report(fmt.Errorf("another process runs as node %d: %w", m.id, err))
	}
}

// NoteCaller must be called when a connection ends on which a node has proved the secret.
func (s *Self) NoteCaller(n protocol.Node) {
	if n.ID != protocol.NoBroker {
		s.caller.Store(&n)
	}
}

// earlyClaim is a claim with proof that has reached a node without a cluster.
type earlyClaim struct {
	cluster, caller string
	at              time.Time
}

// NoteEarlyClaim takes the place of Member.NoteClaim while the node has no Member. It must be called only
// for a caller that has been admitted as a node.
func (s *Self) NoteEarlyClaim(clientID string, ip netip.Addr) {
	rest, isClaim := strings.CutPrefix(clientID, claimPrefix)
	if fields := claimPattern().FindStringSubmatch(rest); isClaim && fields != nil && fields[3] != noAddress {
		caller, _ := callerAddress(fields[4], ip) // only for the log
		s.claimant.Store(&earlyClaim{cluster: fields[1], caller: caller, at: time.Now()})
	}
}

// currentClaim returns the claim that keeps an empty node from bootstrapping a cluster, or nil.
func (s *Self) currentClaim() *earlyClaim {
	if c := s.claimant.Load(); c != nil && time.Since(c.at) < conflictMemory {
		return c
	}
	return nil
}

// checkUnexpected refuses to bootstrap a cluster at an address that the nodes of an existing one are
// dialing. That happens when the node that bootstrapped it, and so never needed --join, has lost its
// disk. The node must be answering Hello.
func (d *Discovery) checkUnexpected(ctx context.Context) error {
	d.announce("") // with the node id, without which a quorum member hangs up before it proves the secret
	if !retry.Sleep(ctx, bootstrap.Precautions(true, true).Listen) {
		return ctx.Err()
	}
	if n := d.self.caller.Load(); n != nil {
		return fmt.Errorf("log directory %s is empty, but node %d of an existing cluster expects a node at this "+
			"address: start with --join and the address of a running node, and with --node-id to keep the id. "+
			"To bootstrap a new cluster, stop the old one's nodes first; nothing was changed", d.o.Dir, n.ID)
	}
	return nil
}

// logWaiting says why the node has not joined yet.
func (d *Discovery) logWaiting() {
	switch claim := d.self.currentClaim(); {
	case d.existing != "":
	case claim != nil:
		d.o.Logger.Warn("waiting to join: an existing cluster expects one of its controllers at this address, and "+
			"this node will not bootstrap another cluster beside it. Add the caller to --join and leave out "+
			"--bootstrap-expect or, to bootstrap a new cluster, stop the old one's nodes",
			"cluster", claim.cluster, "caller", claim.caller)
		return
	case errors.Is(d.obstacle, bootstrap.ErrNotListed):
		d.o.Logger.Warn("no cluster found yet: "+d.obstacle.Error(), "addresses", d.seeds)
		return
	default:
		d.o.Logger.Info("no cluster found yet: check that the --join addresses are running and reachable, "+
			"and have the port between nodes if clients use another; "+closedSeedAdvice,
			"addresses", d.seeds, "bootstrap_expect", d.o.BootstrapExpect)
		return
	}
	d.o.Logger.Warn("waiting to join: the cluster has no active controller, and this node will not bootstrap "+
		"another cluster beside it. Start a majority of the voters on their own data directories; if those are "+
		"lost, run `ottla cluster recover` on a surviving controller", "cluster", d.existing, "addresses", d.seeds)
}
