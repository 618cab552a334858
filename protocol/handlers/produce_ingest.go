package handlers

// This file connects Produce to package ingest, which has the rules of each kind of topic.

import (
	"cmp"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/ingest"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/wire"
)

// RecordCheck checks the records of one Produce request against the schema registry.
type RecordCheck interface {
	// Append calls try, which appends one batch to a topic with these overrides, until the result is not
	// batch.ErrUndecided. In between it asks the registry, and calls await to wait for the answers.
	Append(topic string, overrides map[string]string, try func(batch.Checker) error,
		await func(done <-chan struct{}) error) error
}

func (h *Handlers) newRouter() *ingest.Router {
	r := &ingest.Router{
		Image:   func() *image.Image { return h.Controller.Image() },
		Storage: h.Storage, Mirror: h.ProduceMirrored, Diskless: h.Diskless,
	}
	if h.NewRecordCheck != nil {
		r.NewCheck = func() ingest.Check { return h.NewRecordCheck() }
	}
	return r
}

// Hold implements ingest.Writer.
func (p *produceCall) Hold(done <-chan struct{}) error {
	if p.scanner.Acks != acksNone {
		return p.c.Await(done)
	}
	select { // Await gives up when the client hangs up, as this one may once it has sent its records
	case <-done:
		return nil
	case <-p.c.Conn.Disconnected():
		return net.ErrClosed
	}
}

// AskLeader implements ingest.Writer.
func (p *produceCall) AskLeader(b *ingest.Batch) (asked bool, err error) {
	var toLeader forwarding
	forwarded := p.h.forwardIfZoned(&toLeader, p.c, p.img, b.Topic.Topic, b.Partition, leaderQuery{
		API: kmsg.Produce, CurrentEpoch: b.Topic.Partitions[b.Partition].LeaderEpoch, Batch: b.Header.Identity(),
	})
	if forwarded == nil {
		return false, nil
	}
	p.h.sendForwarded(toLeader, 0, func() {})
	if err := p.Hold(forwarded.ready); err != nil {
		return true, err
	}
	_, err = forwarded.result()
	return true, err
}

// receiver returns the replica that takes a batch: the leader, or a follower in the client's zone.
func (p *produceCall) receiver(b *ingest.Batch) (Partition, error) {
	if b.Topic.FollowerMayReceive() {
		if follower, ok := p.h.zoneReplica(p.c, p.img, b.Topic.Topic, b.Partition); ok {
			return follower, nil
		}
	}
	return p.h.leader(b.Topic.Topic, true, b.Partition)
}

// awaitPending writes a provisional answer, and registers the batch to wait for.
func (p *produceCall) awaitPending(w wire.ProduceWriter, b []byte, pending *ingest.Pending) []byte {
	at := len(b)
	b, _ = w.Partition(b, &wire.ProduceResult{Index: p.batch.Partition})
	if p.scanner.Acks != acksNone {
		p.startWaiting()
		p.waiter.Offset(&pending.Finished, 1)
	}
	p.waits = append(p.waits, produceWait{
		partition: p.batch.ID(), pending: pending, at: at, end: len(b), bytes: len(p.batch.Records),
	})
	return b
}

// answerPending replaces a provisional answer. What follows it in the reply moves.
func (p *produceCall) answerPending(w wire.ProduceWriter, wait *produceWait, outcome purgatory.Reason) {
	result := p.request.Result(wait.pending, outcome == purgatory.Reached)
	r := wire.ProduceResult{Index: wait.partition.Partition}
	r.BaseOffset, r.LogAppendTime, r.LogStart = result.BaseOffset, result.LogAppendTime, result.LogStart
	if err := result.Err; err != nil {
		ours := !wait.pending.Foreign()
		if ours && p.request.Transactional {
			err = producersError(err, p.c.Version)
		}
		if ours && !tellsLogStart(err) {
			r.LogStart = protocol.NoOffset
		}
		p.logRefusal(p.h.topicName(nil, wait.partition.ID), wait.bytes, err)
		p.setError(&r, p.h.Controller.Image().TopicByID(wait.partition.ID), err)
	}
	answer, _ := w.Partition(make([]byte, 0, wait.end-wait.at), &r)
	p.c.Reply.SetBuf(slices.Replace(p.c.Reply.Buf(), wait.at, wait.end, answer...))
}

// awaitUnacknowledged holds up the connection for the pending batches of a request with acks=0. Nothing else slows
// such a producer down, and only Dispatch can close its connection after an error.
func (p *produceCall) awaitUnacknowledged() {
	for _, w := range p.waits {
		if err := p.request.Await(w.pending); err != nil {
			p.logRefusal(p.h.topicName(nil, w.partition.ID), w.bytes, err)
			p.firstErr = cmp.Or(p.firstErr, err)
		}
	}
}
