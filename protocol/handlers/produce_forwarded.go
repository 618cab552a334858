package handlers

import (
	"slices"

	"ottla/internal/ingest/produce"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/wire"
)

// forwardedBatch is a batch that a mirror or the writer of diskless topics has taken.
type forwardedBatch struct {
	diskless bool
	result   produce.Result // set before done is closed and finished advances
	done     chan struct{}  // only of a mirror's
	finished purgatory.List
	from, to int // the bytes of the reply that its answer replaces
}

func (f *forwardedBatch) finish(r produce.Result) {
	if f.result = r; f.done != nil {
		close(f.done)
	}
	f.finished.Advance(1, 0)
}

// awaitForwarded writes a provisional answer, and registers the batch to wait for.
func (p *produceCall) awaitForwarded(w wire.ProduceWriter, b []byte, id protocol.TopicIDPartition,
	f *forwardedBatch,
) []byte {
	f.from = len(b)
	b, _ = w.Partition(b, &wire.ProduceResult{Index: id.Partition})
	f.to = len(b)
	if p.scanner.Acks != acksNone {
		p.startWaiting()
		p.waiter.Offset(&f.finished, 1)
	}
	p.waits = append(p.waits, produceWait{partition: id, forwarded: f})
	return b
}

// answerForwarded replaces a provisional answer. What follows it in the reply moves.
func (p *produceCall) answerForwarded(w wire.ProduceWriter, wait *produceWait, outcome purgatory.Reason) {
	f, result := wait.forwarded, produce.Failed(errSourceSilent)
	if outcome == purgatory.Reached {
		result = f.result
	} else if f.diskless {
		result.Err = errNotStoredYet
	}
	if err := p.supersededMeanwhile(wait); err != nil && result.Err == nil && f.diskless {
		result = produce.Failed(err)
	}
	r := wire.ProduceResult{Index: wait.partition.Partition}
	if result.Err != nil {
		topic := p.h.Controller.Image().TopicByID(wait.partition.ID)
		if f.diskless {
			result = p.asAppended(topic, result)
		}
		p.info.RecordErrors = p.info.RecordErrors[:0]
		p.fail(&r, topic, result.Err)
	}
	r.BaseOffset, r.LogAppendTime, r.LogStart = result.BaseOffset, result.LogAppendTime, result.LogStart
	answer, _ := w.Partition(make([]byte, 0, f.to-f.from), &r)
	p.c.Reply.SetBuf(slices.Replace(p.c.Reply.Buf(), f.from, f.to, answer...))
}
