package restorer

import (
	"context"

	"ottla/internal/base/retry"
	"ottla/internal/meta/topicrestore"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/replica"
)

// partition is a partition of the copy during one attempt. Its log end offset is all the progress that is kept.
type partition struct {
	topicrestore.Partition
	id      protocol.TopicIDPartition
	leader  *replica.Restoring
	pending []byte          // batches that are not appended yet
	base    protocol.Offset // of the first pending batch
}

// add copies whole batches to pending. The archive has checked their CRCs.
func (p *partition) add(batches []byte) error {
	var h batch.Header
	for ; len(batches) > 0; batches = batches[h.Size():] {
		if err := batch.ParseHeader(batches, &h); err != nil {
			return err
		}
		at := len(p.pending)
		if at == 0 {
			p.base = h.BaseOffset
		}
		p.pending = append(p.pending, batches[:h.Size()]...)
		if h.HasProducer() {
			batch.SetProducerID(p.pending[at:], h.ProducerID|replica.RestoredProducerBit)
		}
	}
	return nil
}

// flush appends the pending batches. It first waits for the earlier ones, so that the followers stay in sync.
func (p *partition) flush(ctx context.Context, upload Upload) error {
	batches := p.pending
	p.pending = nil
	if err := p.leader.AwaitCommit(ctx); err != nil {
		return err
	}
	if !retry.Sleep(ctx, p.leader.Pause()) {
		return ctx.Err()
	}
	if err := p.leader.FollowLogStart(min(p.Start, p.base)); err != nil { // Start may lie inside the first batch
		return err
	}
	if !p.leader.Diskless() {
		return p.leader.Append(batches, log.Arrival{}, true)
	}
	pointers, err := upload(ctx, p.id, batches)
	if err != nil {
		return err
	}
	return p.leader.AppendPointers(pointers, log.Arrival{}, true)
}

// finish follows the last batch. It aborts the open transactions, and returns when all is committed.
func (p *partition) finish(ctx context.Context) error {
	if err := p.leader.FollowLogStart(p.Start); err != nil {
		return err
	}
	if err := p.leader.SkipTo(p.End); err != nil { // compaction may have removed the last batches
		return err
	}
	open, err := p.leader.OpenTransactions()
	if err != nil {
		return err
	}
	end := p.leader.Offsets().LogEnd
	if err := p.leader.Append(log.Padding(end, end+protocol.Offset(len(open)), open), log.Arrival{}, false); err != nil {
		return err
	}
	if err := p.leader.AwaitCommit(ctx); err != nil {
		return err
	}
	return p.leader.FollowLogStart(p.Start) // it could not pass the high watermark before
}
