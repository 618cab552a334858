package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
)

// This file has what the consumers of a tiered run do and check besides the others.

// rewind makes the consumer start again from the log start offset.
func (c *consumer) rewind() {
	c.d.s.cover.Rewinds++
	c.next, c.last = 0, protocol.NoLeaderEpoch
	if c.rack != "" {
		c.leader = nil // the audit may change its zone
	}
	c.poll()
}

// waits parks a fetch whose records are being loaded, as the Fetch handler does.
func (st *storage) waits(err error, again func()) bool {
	pending, ok := errors.AsType[*log.PendingError](err)
	if ok {
		st.reads = append(st.reads, pendingRead{pending.Ready, again})
	}
	return ok
}

// served checks the offsets with which a leader answers a consumer.
func (a *archive) served(st *storage, o log.ReadOptions, out *log.ReadResult) {
	if a == nil || a.l.deleted() {
		return
	}
	l, offsets := a.l, &out.Offsets
	if out.Range.Size > 0 && o.From < offsets.LocalStart {
		l.s.cover.BucketReads++
	}
	if was := max(a.starts[offsets.Epoch], st.heldFrom[l]); offsets.LogStart < was && a.current() {
		l.failf("DeletedRecordsStayDeleted: the log start offset was %d, and is %d in epoch %d",
			was, offsets.LogStart, offsets.Epoch)
	}
	if offsets.LogStart > a.starts[offsets.Epoch] {
		a.starts[offsets.Epoch] = offsets.LogStart
		a.onlyExpiredRecordsAreDeleted(offsets.LogStart, offsets.Epoch, "the leader")
	}
}

// skipDeleted moves a consumer to the log start offset, if its position has been deleted or it has none yet.
func (c *consumer) skipDeleted(o log.ReadOptions, out *log.ReadResult, err error) bool {
	a := c.log.archive
	if a == nil || !errors.Is(err, kerr.OffsetOutOfRange) || o.From > a.expired && o.From > out.Offsets.LogStart {
		return false
	}
	if !c.log.deleted() {
		a.onlyExpiredRecordsAreDeleted(out.Offsets.LogStart, out.Offsets.Epoch, "the leader")
	}
	c.next, c.last = out.Offsets.LogStart, protocol.NoLeaderEpoch
	return true
}

// wasRead checks a record that the leader of an epoch has given to a consumer.
func (a *archive) wasRead(at protocol.Offset, v value, epoch protocol.LeaderEpoch) {
	if a == nil || !a.binds(at) || a.l.deleted() {
		return
	}
	if r := a.records[at]; r.value != v && epoch >= r.epoch {
		a.l.failf("TheBucketWins: offset %d is %v in the bucket, and %v in epoch %d", at, r.value, v, epoch)
	}
	if a.audit != nil && a.audit.removed[at] {
		a.l.failf("SupersededRecordsStayGone: %v is read at offset %d after its compaction; %s", v, at, a)
	}
}

// confirmed checks the log with which a held leader begins to serve, whether or not a consumer reads it.
func (a *archive) confirmed(n *node, local *log.Log, leader protocol.LeaderEpoch) {
	if a.l.deleted() {
		return
	}
	if a.l.checkPointersOn(n, "begins to lead with") > 0 && a.l.abandoned == leader-1 {
		a.l.s.cover.UncleanWithPointers++
	}
	end := local.LogEndOffset()
	for _, e := range slices.Backward(local.LeaderEpochs()) {
		for at := max(e.Start, local.LocalStartOffset()); at < end; at++ {
			v, ok := a.l.appended[spot{e.Epoch, at}]
			// A follower that copies a compacted log counts a gap to the epoch before it.
			if ok && a.binds(at) && a.records[at].value != v && leader >= a.records[at].epoch && !a.l.compactedOn(n, at) {
				a.l.failf("TheBucketWins: offset %d is %v in the bucket, and %v in the log of the leader of epoch %d",
					at, a.records[at].value, v, leader)
				return
			}
		}
		end = e.Start
	}
}

// wasSkipped checks the offsets that the leader of an epoch has left out for a consumer.
func (a *archive) wasSkipped(from, to protocol.Offset, epoch protocol.LeaderEpoch) {
	if a == nil || a.l.deleted() || a.l.mayLose(epoch) {
		return
	}
	for at := from; at < to; at++ {
		due := a.l.certain(at) || a.binds(at) && epoch >= a.records[at].epoch
		if due && !a.compacted[at] && !a.cleanedLocally(at) {
			a.l.failf("ReadersGetEveryRecord: offset %d is skipped in epoch %d; %s", at, epoch, a)
		}
	}
}

// pause returns the mean time until the next fetch. A consumer of a tiered topic hurries while it is behind.
func (c *consumer) pause(out *log.ReadResult) time.Duration {
	if c.log.archive != nil && c.next < out.Offsets.LastStable {
		return 5 * time.Millisecond
	}
	return c.d.plan.pause
}
