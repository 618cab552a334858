package state

// This file gives a topic from the backup the progress that the groups had made in the original.

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/group/runtime"
	"ottla/protocol"
)

// ApplyIf is Apply for the records of one topic. It ignores all others.
func (r *Replay) ApplyIf(topic protocol.TopicID, offset protocol.Offset, record runtime.Record) error {
	key := kbin.Reader{Src: record.Key}
	key.Int16()
	if readKey(&key).TopicID != topic {
		return nil
	}
	return r.Apply(offset, record)
}

// Restore merges the progress of one of the replay's keys into the same partition of another topic, which must be
// initialized and ends at end. It changes nothing once a leader has read that state, so a late call does no harm.
func (c *Client) Restore(
	ctx context.Context, from *Replay, key Key, topic protocol.TopicID, end protocol.Offset,
) error {
	p, _ := from.shard.partitions.Get(key)
	key.TopicID = topic
	op := operation{kind: opRestore, key: key, Update: Update{StartOffset: min(p.progress.start, end)}}
	send := func() error {
		err := c.doAll(ctx, []operation{op})[0].err
		op.Ranges = nil
		return err
	}
	for r := range p.progress.all {
		r.Last = min(r.Last, end-1) // other records will get the offsets beyond
		if r.First <= r.Last {
			op.Ranges = append(op.Ranges, r)
		}
		if len(op.Ranges) < maxWriteRanges {
			continue
		}
		if err := send(); err != nil {
			return err
		}
	}
	return send()
}

// all yields the finished offsets and then the pending ones, as valid ranges.
func (p *progress) all(yield func(Range) bool) {
	for first, last := range p.finished.Runs(0) {
		for ; first <= last; first += maxRangeLength {
			if !yield(Range{First: first, Last: min(last, first+maxRangeLength-1), State: Acknowledged, DeliveryCount: 1}) {
				return
			}
		}
	}
	p.pending.from(0)(yield)
}

// restore returns the records of an opRestore. The state gets no leader epoch: the records are still being copied, so
// the end of the present epoch would look like a truncation. The first leader that reads it has an epoch above 0.
func (p partition) restore(op *operation, now time.Time) []runtime.Record {
	if p.epochs.Leader > 0 {
		return nil
	}
	v := snapshot{
		header: p.header, Update: Update{StartOffset: protocol.NoOffset},
		partial: true, writtenMs: now.UnixMilli(), finished: -1,
	}
	v.writtenIn = protocol.NoLeaderEpoch
	u := update{snapshotEpoch: p.snapshotEpoch, leaderEpoch: protocol.NoLeaderEpoch, Update: op.Update}
	return []runtime.Record{v.record(op.key), u.record(op.key)}
}

// Place starts an initialized share partition at an offset. Like Restore, it changes nothing once a leader has read it.
func (c *Client) Place(ctx context.Context, keys []Key, starts []protocol.Offset) (err error) {
	ops := operations(opRestore, keys)
	for n := range ops {
		ops[n].StartOffset = starts[n]
	}
	for _, res := range c.doAll(ctx, ops) {
		err = cmp.Or(err, res.err)
	}
	return err
}
