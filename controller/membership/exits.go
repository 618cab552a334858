package membership

import (
	"context"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/client"
)

const (
	// exitRefusals is how many dials in a row must be refused before a process counts as exited.
	exitRefusals = 3
	// exitMemory is how long after that a new active controller needs only one more refusal.
	exitMemory = 5 * time.Second
)

// exitDetector holds the checks that find exited processes sooner than a timeout would.
type exitDetector struct {
	ctx     context.Context // of the checks
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex
	checking map[protocol.BrokerID]bool
	exited   map[protocol.BrokerID]time.Time // quorum members only
}

func newExitDetector() *exitDetector {
	e := &exitDetector{checking: map[protocol.BrokerID]bool{}, exited: map[protocol.BrokerID]time.Time{}}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	return e
}

// check calls exited, on a new goroutine, if probe returns true. It does nothing while another check
// of the same node is running.
func (e *exitDetector) check(id protocol.BrokerID, probe func(context.Context) bool, exited func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.checking[id] {
		return
	}
	e.checking[id] = true
	e.running.Go(func() {
		gone := probe(e.ctx)
		e.mu.Lock()
		delete(e.checking, id)
		e.mu.Unlock()
		if gone {
			exited()
		}
	})
}

func (e *exitDetector) remember(id protocol.BrokerID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.exited[id] = time.Now()
}

// takeRecent returns the members that exited within exitMemory, and forgets all.
func (e *exitDetector) takeRecent() (ids []protocol.BrokerID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for id, at := range e.exited {
		if time.Since(at) < exitMemory {
			ids = append(ids, id)
		}
	}
	clear(e.exited)
	return ids
}

func (e *exitDetector) stop() {
	e.cancel()
	e.running.Wait()
}

// ConnectionEnded checks whether a node's process has exited after a connection from it was reset.
// The active controller checks every broker; quorum members check each other.
func (p *Peers) ConnectionEnded(from protocol.BrokerID, cause error) {
	if p.quorum == nil || !client.Reset(cause) {
		return
	}
	if img := p.quorum.Image(); p.quorum.Leads() || img.Controller(from) != nil {
		p.checkProcess(img, from, exitRefusals)
	}
}

// memberReset is ConnectionEnded for a connection that this node opened to a member.
func (p *Peers) memberReset(raftID uint64) {
	if to, known := p.locate(raftID); known {
		p.reset.note(to.Node)
		p.checkProcess(p.quorum.Applied(), to.Node, exitRefusals)
	}
}

// recheckExited lets a new active controller fence the members that it saw exit as a follower,
// without waiting for their sessions to expire.
func (p *Peers) recheckExited(img *image.Image) {
	for _, id := range p.exits.takeRecent() {
		p.checkProcess(img, id, 1)
	}
}

// hasMoved reports whether a search has found c at another address than the given one.
func (p *Peers) hasMoved(c *image.Controller, from string) bool {
	if len(c.Endpoints) == 0 {
		return false
	}
	current := p.book.address(c)
	return current != p.book.registered(c) && current != from
}

// checkProcess dials a node. If that many dials are refused, it reports the exit to the quorum. The
// report names the broker epoch that was dialed, because a new process may have registered since.
func (p *Peers) checkProcess(img *image.Image, id protocol.BrokerID, refusals int) {
	b, c := img.Broker(id), img.Controller(id)
	var address string
	switch {
	case id == p.id:
		return
	case b != nil && !b.Fenced && len(b.Endpoints) > 0:
		address = hostPort(b.Host, b.Port)
	case c != nil && len(c.Endpoints) > 0:
		address = p.book.address(c)
	default:
		return
	}
	probe := func(ctx context.Context) bool { return client.Refused(ctx, p.self.dial, address, refusals) }
	p.exits.check(id, probe, func() {
		if c != nil && !p.hasMoved(c, address) {
			p.quorum.Forget(c.RaftID)
			p.exits.remember(id)
			p.reset.note(id)
		}
		if b != nil && !b.Fenced && p.quorum.Leads() {
			p.logger.Info("broker process has exited: its address refuses connections",
				"broker", id, "address", address)
			p.quorum.Lost(id, b.Epoch)
		}
	})
}
