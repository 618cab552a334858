package handlers

// This file is the wait of a Produce with acks=-1. The response is written at the append, as if all batches succeed,
// and the call is parked. The purgatory wakes it after timeout_ms, or once each batch is either below the high
// watermark or in a partition that has failed or lost its leadership. Finish then corrects the results of the batches
// that were not acknowledged.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/server"
	"ottla/protocol/wire"
)

// produceWait is a batch that is not acknowledged yet.
type produceWait struct {
	partition protocol.TopicIDPartition
	at        int // where its result is in the response

	// For a batch that was appended to the local log.
	base, logStart protocol.Offset
	logAppendTime  int64
	leadershipLost bool // between the append and the start of the wait

	// For a batch that package ingest stores elsewhere first.
	pending *ingest.Pending
	end     int // of its provisional result
	bytes   int
}

// awaitHighWatermark makes the call wait for p.batch, whose result is at the given position of the response.
func (p *produceCall) awaitHighWatermark(part Partition, at int) {
	info := &p.batch.Info
	p.startWaiting()
	p.waiter.Offset(part.Waiters(), info.NextOffset)
	p.waits = append(p.waits, produceWait{
		partition: p.batch.ID(), at: at,
		base: info.BaseOffset, logStart: info.LogStartOffset, logAppendTime: info.LogAppendTime,
		// Checked after the registration. Under another leadership, that offset may be a different record's.
		leadershipLost: part.Offsets().FirstEpoch != p.batch.FirstEpoch,
	})
}

func (p *produceCall) startWaiting() {
	if len(p.waits) == 0 {
		p.h.Purgatory.Start(&p.waiter, p.c, p.c.Received.Add(p.timeout()))
	}
}

// Finish implements server.Finisher.
func (p *produceCall) Finish(c *server.Call) {
	p.waiter.Finish()
	w := wire.ProduceWriter{Version: c.Version}
	leadersWritten := len(p.leaders)
	for i := range slices.Backward(p.waits) { // a correction can move the results after it
		wait, outcome := &p.waits[i], p.waiter.Outcome(i)
		if wait.pending != nil {
			p.answerPending(w, wait, outcome)
		} else if err := p.acknowledge(wait, outcome); err != nil {
			p.correctResult(w, wait, err)
		}
	}
	if len(p.leaders) > leadersWritten {
		c.Reply.SetBuf(w.EndAgain(c.Reply.Buf(), p.leaders[:leadersWritten], p.leaders))
	}
	p.end()
}

// acknowledge returns nil if a batch in the local log is acknowledged, and otherwise the producer's error.
func (p *produceCall) acknowledge(wait *produceWait, outcome purgatory.Reason) error {
	switch {
	case outcome == purgatory.Failed || wait.leadershipLost:
		return kerr.NotLeaderForPartition
	case outcome != purgatory.Reached:
		return kerr.RequestTimedOut
	}
	return p.request.Router.CheckNotSuperseded(wait.partition.ID) // no restored cluster has taken over the store
}

// correctResult replaces a success in the response by an error.
func (p *produceCall) correctResult(w wire.ProduceWriter, wait *produceWait, err error) {
	c := p.c
	code := codeForVersion(err, c.Version, produceStorageErrorSince)
	c.Reply.SetError(code)
	w.Patch(c.Reply.Buf(), wait.at, code, wait.base, wait.logAppendTime, wait.logStart)
	if err == kerr.NotLeaderForPartition {
		var leader wire.CurrentLeader
		leader, p.leaders = p.h.currentLeader(p.leaders, wait.partition.ID, wait.partition.Partition, c)
		c.Reply.SetBuf(w.Lead(c.Reply.Buf(), wait.at, leader))
	}
}
