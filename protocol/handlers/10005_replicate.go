package handlers

// Replicate (key 10005), versions 4 and 5: a follower asks a leader for records, and so acknowledges the ones that it has
// (protocol/peer). Only nodes may send it.
//
// It replaces Fetch between brokers. A request has only the partitions that have changed, and a response only those
// with news. A request waits until there is news, max_wait_ms is over, or the follower's next request comes.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

// Subscription is a follower's connection. *replica.Subscription documents the methods.
type Subscription interface {
	Next(maxBytes int, first bool, p *peer.PartitionResponse, r *log.Range) bool
	NextOffsets(p *peer.PartitionResponse) bool
	News() *purgatory.List
}

// replicateCall is a request that waits, or is being answered.
type replicateCall struct {
	sub      Subscription
	maxBytes int
	waiter   purgatory.Waiter
}

func (h *Handlers) replicate(_ *row, c *server.Call) {
	call, requests, err := peer.ScanReplicate(c.Body)
	if err != nil {
		c.Close(err)
		return
	}
	from, _ := c.Conn.Peer()
	sub, err := h.subscribe(from.ID, call, requests)
	if err != nil {
		c.Reply.SetError(protocol.ErrorCode(err))
		c.Reply.SetBuf(peer.AppendReplicated(c.Reply.Buf(), err))
		c.Done()
		return
	}
	r := &replicateCall{sub: sub, maxBytes: int(max(call.MaxBytes, 0))}
	seen := sub.News().Visible()
	if r.answer(c, call.MaxWaitMs <= 0) {
		c.Done()
		return
	}
	c.Reply.Reset()
	c.Park(r)
	h.Purgatory.Start(&r.waiter, c, c.Received.Add(min(time.Duration(call.MaxWaitMs)*time.Millisecond, maxWait)))
	r.waiter.Bytes(sub.News(), seen)
	r.waiter.Arm(1)
}

func (h *Handlers) subscribe(
	from protocol.BrokerID, call peer.Replicate, requests peer.RequestScanner,
) (Subscription, error) {
	if h.Nodes.Subscribe == nil {
		return nil, kerr.NotLeaderForPartition
	}
	return h.Nodes.Subscribe(from, call, requests)
}

// answer writes the response, and reports whether it is to be sent: if it has an answer, or now is set. The reply takes
// over the pinned records without a copy.
func (r *replicateCall) answer(c *server.Call, now bool) bool {
	var (
		p     peer.PartitionResponse
		found log.Range
		any   bool
	)
	w := peer.ReplicateWriter{Version: c.Version}
	c.Reply.SetBuf(peer.AppendReplicated(c.Reply.Buf(), nil))
	for left := r.maxBytes; (left > 0 || !any) && r.sub.Next(left, !any, &p, &found); left -= found.Size {
		any = true
		c.Reply.SetBuf(w.Response(c.Reply.Buf(), &p))
		if found.Source != nil {
			c.Reply.Range(found.Source.ForReply(), found.Position, found.Size)
		}
	}
	limit := maxIdleWatermarks
	if any {
		limit = maxWatermarks
	}
	for n := 0; (any || now) && n < limit && r.sub.NextOffsets(&p); n++ {
		c.Reply.SetBuf(w.Response(c.Reply.Buf(), &p))
	}
	return any || now
}

// The most high watermarks in a response with records, and in one without.
const (
	maxWatermarks     = 1000
	maxIdleWatermarks = 16_000
)

// Finish sends what there is, whatever has ended the wait.
func (r *replicateCall) Finish(c *server.Call) {
	r.waiter.Finish()
	if c.Alive() {
		r.answer(c, true)
	}
}
