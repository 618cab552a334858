package quorum

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.etcd.io/raft/v3"

	"ottla/controller/image"
	"ottla/protocol"
)

// maxInFlight bounds proposalQueue.inFlight.
const maxInFlight = 16 << 20

// proposalQueue holds each request from Submit until its reply:
//
//	waiting ─decided─► proposed ─applied─► reply, if it has an entry
//	                                   └─► unconfirmed ─confirmed─► reply
//
// A reply without an entry waits until a majority confirms that this node still leads. A node that was paused or
// isolated may have a successor that has decided otherwise.
type proposalQueue struct {
	waiting     []submission
	proposed    []pending
	unconfirmed []pending

	inFlight  int    // the bytes of proposed
	barrier   uint64 // nothing is decided until this index is applied
	round     uint64 // the newest round of confirmation
	roundOpen bool   // raft has not been asked for it yet
}

// submission is a request that is yet to be decided.
type submission struct {
	by      protocol.Caller
	request kmsg.Request
	done    func(kmsg.Response, error)
}

// pending is a request that is decided and not answered.
type pending struct {
	index      uint64 // of its entry, or else of the last entry before it
	round      uint64 // that confirms it, if it has no entry
	confChange bool
	reply      kmsg.Response
	err        error
	done       func(kmsg.Response, error) // nil for the controller's own proposals

	// The rest is set only with an entry. The images spare the leader applying that entry a second time.
	before, after *image.Image
	delta         *image.Delta
	proposedAt    time.Time
	size          int
}

func (p *pending) answer() {
	switch {
	case p.done == nil:
	case p.err != nil:
		p.done(nil, p.err)
	default:
		p.done(p.reply, nil)
	}
}

func failAll(dropped []pending) {
	for _, p := range dropped {
		p.err = ErrNotController
		p.answer()
	}
}

// proposedAt returns the oldest proposal if its entry has this index, and otherwise nil.
func (u *proposalQueue) proposedAt(index uint64) *pending {
	if len(u.proposed) == 0 || u.proposed[0].index != index {
		return nil
	}
	return &u.proposed[0]
}

// holdsBatch reports whether the waiting requests stay until the entries in flight commit, to share the next flush and
// messages. They do not wait behind a large entry. A broker's heartbeat releases them, or a slow disk would fence it.
func (u *proposalQueue) holdsBatch(maxWaiting int) bool {
	isHeartbeat := func(s submission) bool { return s.request.Key() == int16(kmsg.BrokerHeartbeat) }
	return u.inFlight > 0 && u.inFlight < readyBytes && len(u.waiting) < maxWaiting &&
		!slices.ContainsFunc(u.waiting, isHeartbeat)
}

func (u *proposalQueue) refuseWaiting() {
	refused := u.waiting
	u.waiting = nil
	for _, s := range refused {
		s.done(nil, ErrNotController)
	}
}

// confirm answers p once the leadership is confirmed. A sole voter can have no successor.
func (u *proposalQueue) confirm(p pending, soleVoter bool) {
	if soleVoter {
		p.answer()
		return
	}
	if !u.roundOpen {
		u.openRound()
	}
	p.round = u.round
	u.unconfirmed = append(u.unconfirmed, p)
}

func (u *proposalQueue) openRound() {
	u.round++
	u.roundOpen = true
}

// requestConfirmation asks for the open round. Raft repeats the request with each heartbeat until a majority answers.
func (u *proposalQueue) requestConfirmation(node *raft.RawNode) {
	if u.roundOpen {
		u.roundOpen = false
		node.ReadIndex(binary.BigEndian.AppendUint64(nil, u.round))
	}
}

func (u *proposalQueue) replyConfirmed(states []raft.ReadState) {
	for _, s := range states {
		if len(s.RequestCtx) != 8 { // the longer ones belong to commitReads
			continue
		}
		round := binary.BigEndian.Uint64(s.RequestCtx)
		for len(u.unconfirmed) > 0 && u.unconfirmed[0].round <= round {
			p := u.unconfirmed[0]
			u.unconfirmed = u.unconfirmed[1:]
			p.answer()
		}
	}
}
