package quorum

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"

	"go.etcd.io/raft/v3"

	"ottla/protocol"
)

const (
	readRetryTicks   = 4  // a request or its response may be lost
	readTimeoutTicks = 80 // two seconds, in which a majority elects a leader
)

// commitReads asks the leader for its commit index, with Raft's ReadIndex. Concurrent callers share one round.
type commitReads struct {
	nonce   [8]byte // begins each request, so that a delayed response to an earlier process does not count
	round   uint64  // the newest that was sent
	retryIn int     // ticks
	open    []commitRead
}

// commitRead is answered by its round or a later one.
type commitRead struct {
	round    uint64
	deadline uint64 // a tick
	done     func(protocol.Offset, error)
}

func newCommitReads() (r commitReads) {
	_, _ = rand.Read(r.nonce[:]) // never fails: crypto/rand aborts the process instead
	return r
}

// Committed finds the leader's high watermark at some moment after this call, as confirmed by a majority. Every change
// that was acknowledged before lies below it. Any member may be asked, and need not have those entries yet. Ready,
// Expire or Close calls done once, with NOT_CONTROLLER if no leader answers for two seconds.
func (q *Machine) Committed(done func(protocol.Offset, error)) {
	q.reads.open = append(q.reads.open, commitRead{q.reads.round + 1, q.ticks + readTimeoutTicks, done})
}

// send starts a round if there are new callers, or if a retry is due.
func (r *commitReads) send(driver *raftDriver) {
	if len(r.open) == 0 || driver.leader == raft.None {
		return
	}
	if newest := r.open[len(r.open)-1].round; newest <= r.round && r.retryIn > 0 {
		return
	}
	r.round++
	r.retryIn = readRetryTicks
	driver.node.ReadIndex(binary.BigEndian.AppendUint64(bytes.Clone(r.nonce[:]), r.round))
}

func (r *commitReads) receive(states []raft.ReadState) {
	for _, s := range states {
		round, ours := bytes.CutPrefix(s.RequestCtx, r.nonce[:])
		if !ours || len(round) != 8 {
			continue
		}
		n := 0
		for n < len(r.open) && r.open[n].round <= binary.BigEndian.Uint64(round) {
			n++
		}
		r.finish(n, protocol.Offset(s.Index+1), nil)
	}
}

func (r *commitReads) expire(ticks uint64) {
	r.retryIn--
	n := 0
	for n < len(r.open) && r.open[n].deadline <= ticks {
		n++
	}
	r.finish(n, protocol.NoOffset, ErrNotController)
}

// finish answers the oldest n callers.
func (r *commitReads) finish(n int, at protocol.Offset, err error) {
	finished := r.open[:n]
	r.open = r.open[n:]
	if len(r.open) == 0 {
		r.open = nil
	}
	for _, read := range finished {
		read.done(at, err)
	}
}
