package membership

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/quorum"
	"ottla/protocol"
)

// This file has a node's side of a replaced disk; see "Replaced disks" in DESIGN.md.

// listenBeforeBootstrap is longer than the longest pause between two dials of a quorum member.
const listenBeforeBootstrap = 2 * time.Second

// refusals measures for how long the active controller has refused a node its id.
type refusals struct {
	mu          sync.Mutex
	first, last time.Time
	err         error
}

// note takes the outcome of a Join. Any other outcome than that refusal starts the count again.
func (r *refusals) note(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !errors.Is(err, kerr.DuplicateBrokerRegistration) {
		r.first, r.last, r.err = time.Time{}, time.Time{}, nil
		return
	}
	if r.last, r.err = time.Now(), err; r.first.IsZero() {
		r.first = r.last
	}
}

// outlasting returns the refusal if it has lasted longer than the active controller needs to notice
// that the previous holder of the id has stopped.
func (r *refusals) outlasting(session time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last.Sub(r.first) < 2*max(session, quorum.ReplaceableAfter)+time.Second {
		return nil
	}
	return r.err
}

// noteJoinResponse takes the error in the response to a Join that a search has repeated.
func (p *Peers) noteJoinResponse(err error) {
	if !errors.Is(err, kerr.NotController) { // a search asks all nodes, and only one decides
		p.self.refusals.note(err)
	}
}

// failIfReplaced stops a node whose id has gone to another directory that is in use.
func (m *Member) failIfReplaced() {
	if err := m.self.refusals.outlasting(m.timing.own); err != nil {
		m.o.Failure.Report(fmt.Errorf("another process runs as node %d: %w", m.id, err))
	}
}

// NoteCaller must be called when a connection ends on which a node has proved the secret.
func (s *Self) NoteCaller(n protocol.Node) {
	if n.ID != protocol.NoBroker {
		s.caller.Store(&n)
	}
}

// checkUnexpected refuses to bootstrap a cluster at an address that the nodes of an existing one are
// dialing. That happens when the node that bootstrapped it, and so never needed --join, has lost its
// disk. The node must be answering Hello.
func (d *Discovery) checkUnexpected(ctx context.Context) error {
	d.announce("") // with the node id, without which a quorum member hangs up before it proves the secret
	if !sleep(ctx, listenBeforeBootstrap) {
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
	if d.existing == "" {
		d.o.Logger.Info("no cluster found yet: check that the --join addresses are running and reachable",
			"addresses", d.seeds, "bootstrap_expect", d.o.BootstrapExpect)
		return
	}
	d.o.Logger.Warn("waiting to join: the cluster has no active controller, and this node will not bootstrap "+
		"another cluster beside it. Start a majority of the voters on their own data directories; if those are "+
		"lost, run `ottla cluster recover` on a surviving controller", "cluster", d.existing, "addresses", d.seeds)
}
