package handlers

// Replicate (key 10005), versions 0 to 4: a follower asks the leader of partitions for their records, which
// also reports its log end offsets (protocol/peer). Only nodes may send it.
//
// It takes the place of Fetch between brokers. A follower tells what has changed since its last call, and the answer has what there is news of: neither side goes through partitions that are idle. The call waits for
// news until max_wait_ms is over or the follower's next call comes.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

// Subscription is what one follower wants of this broker.
type Subscription interface {
	// Next is the next portion that leaves room in most bytes of records; the first always does. False: there is none. Whoever gets r.Source releases it once.
	Next(most int, first bool, p *peer.Portion, r *log.Range) bool
	// Watermark is the next partition of which only the high watermark is new; false: there is none.
	Watermark(p *peer.Portion) bool
	// News is advanced, in bytes, when there is something; it fails when the subscription is over.
	News() *purgatory.List
}

// replicateCall is a call that waits, or is being answered.
type replicateCall struct {
	sub    Subscription
	most   int
	waiter purgatory.Waiter
}

func (h *Handlers) replicate(_ *row, c *server.Call) {
	call, wants, err := peer.ScanReplicate(c.Body)
	if err != nil {
		c.Close(err)
		return
	}
	from, _ := c.Conn.Peer()
	sub, err := h.subscribe(from.ID, call, wants)
	if err != nil {
		c.Reply.SetError(protocol.ErrorCode(err))
		c.Reply.SetBuf(peer.AppendReplicated(c.Reply.Buf(), err))
		c.Done()
		return
	}
	r := &replicateCall{sub: sub, most: int(max(call.MaxBytes, 0))}
	seen := sub.News().Visible()
	if r.answer(c, call.MaxWaitMs <= 0) {
		c.Done()
		return
	}
	c.Reply.Reset()
	c.Park(r)
	h.Purgatory.Start(&r.waiter, c, c.Received.Add(min(time.Duration(call.MaxWaitMs)*time.Millisecond, maxWait)))
	r.waiter.Bytes(sub.News(), seen)
	r.waiter.Ready(1)
}

func (h *Handlers) subscribe(from protocol.BrokerID, call peer.Replicate, wants peer.WantScanner) (Subscription, error) {
	if h.Nodes.Subscribe == nil {
		return nil, kerr.NotLeaderForPartition
	}
	return h.Nodes.Subscribe(from, call, wants)
}

// answer writes what there is, and tells whether the reply is to leave: if there is anything, or now. Records are not copied: the reply takes over the pinned ranges.
func (r *replicateCall) answer(c *server.Call, now bool) bool {
	var (
		p     peer.Portion
		found log.Range
		any   bool
	)
	w := peer.ReplicateWriter{Version: c.Version}
	c.Reply.SetBuf(peer.AppendReplicated(c.Reply.Buf(), nil))
	for left := r.most; (left > 0 || !any) && r.sub.Next(left, !any, &p, &found); left -= found.Size {
		any = true
		c.Reply.SetBuf(w.Portion(c.Reply.Buf(), &p))
		if found.Source != nil {
			c.Reply.Range(found.Source.ForReply(), found.Position, found.Size)
		}
	}
	limit := maxIdleWatermarks
	if any {
		limit = maxWatermarks
	}
	for n := 0; (any || now) && n < limit && r.sub.Watermark(&p); n++ {
		c.Reply.SetBuf(w.Portion(c.Reply.Buf(), &p))
	}
	return any || now
}

// The most high watermarks in a response with records, and in one without.
const (
	maxWatermarks     = 1000
	maxIdleWatermarks = 16_000
)

// Finish answers with what there is now, whatever woke it.
func (r *replicateCall) Finish(c *server.Call) {
	r.waiter.Finish()
	if c.Alive() {
		r.answer(c, true)
	}
}
