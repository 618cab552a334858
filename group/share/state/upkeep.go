package state

import (
	"time"

	"ottla/group/runtime"
	"ottla/protocol"
)

const (
	// checkInterval is how often a shard looks for deleted topics, and checkpoints if anything was
	// written. It is the default of Kafka's pruning.
	checkInterval = 5 * time.Minute
	// checkpointAfterBytes of records start a checkpoint early, but only when they are also twice the
	// size of the last checkpoint. The cost per write therefore does not depend on the size of the state.
	checkpointAfterBytes = 16 << 20
	// pruneDelay lets a checkpoint reach the disks before the records that it replaces are deleted,
	// also with ottla.durability=memory.
	pruneDelay = time.Minute
	// stepBytes ends the records of one turn, so that requests run in between.
	stepBytes = 128 << 10
	// maxSnapshotRanges is the most that a snapshot holds by itself.
	maxSnapshotRanges = 4096
)

// upkeep is the soft state with which a shard keeps its log short and forgets deleted topics.
type upkeep struct {
	prune func(before protocol.Offset)

	nextCheck time.Time
	orphans   []Key // of deleted topics; they wait for their tombstones

	logBytes       int  // of the records that no checkpoint replaces, and that belong to none
	lastCheckpoint int  // its size in bytes
	due            bool // a checkpoint should start whatever logBytes is
	checkpoint     *checkpoint
}

// checkpoint rewrites the state of all share partitions, over several turns and between other
// writes. Once all of it is committed, the log before it is redundant. An interrupted checkpoint does
// no harm, because its records only repeat what the log has.
type checkpoint struct {
	begin protocol.Offset
	keys  []Key // those that remain
	// large is the progress of keys[0] while it is written in windows, of which the next starts at next.
	large *progress
	next  protocol.Offset

	replaces, bytes int
	written         bool
	pruneAt         time.Time // zero until the first turn after the commit
	committed       bool
}

// wantsCheckpoint reports whether one should start.
func (u *upkeep) wantsCheckpoint() bool {
	return u.checkpoint == nil && (u.due || u.logBytes >= max(checkpointAfterBytes, 2*u.lastCheckpoint))
}

// Deadline implements runtime.Machine.
func (s *shard) Deadline() time.Time {
	u, c := &s.upkeep, s.upkeep.checkpoint
	busy := len(u.orphans) > 0 || u.wantsCheckpoint() || c != nil && (!c.written || c.committed && c.pruneAt.IsZero())
	switch {
	case busy && s.cluster.Enabled():
		return time.Unix(0, 0)
	case c != nil && !c.pruneAt.IsZero() && c.pruneAt.Before(u.nextCheck):
		return c.pruneAt
	case c == nil && u.logBytes == 0 && s.partitions.Len() == 0:
		return time.Time{}
	}
	return u.nextCheck
}

// Expire implements runtime.Machine. The runtime calls it only after it has appended or rolled back
// the earlier decisions, so the whole journal is in the log.
func (s *shard) Expire(now time.Time) runtime.Effects {
	s.flush(endOfOffsets)
	u := &s.upkeep
	if c := u.checkpoint; c != nil && c.committed {
		if c.pruneAt.IsZero() {
			c.pruneAt = now.Add(pruneDelay)
		} else if !now.Before(c.pruneAt) {
			u.prune(c.begin)
			u.checkpoint = nil
		}
	}
	if !now.Before(u.nextCheck) {
		u.nextCheck, u.orphans = now.Add(checkInterval), nil
		s.forget(func(k Key) bool { return !s.cluster.HasPartition(k.TopicID, k.Partition) })
		u.due = u.checkpoint == nil && (u.logBytes > 0 || len(u.orphans) > 0)
	}
	switch {
	case !s.cluster.Enabled():
		return runtime.Effects{}
	case len(u.orphans) > 0:
		return s.deleteOrphans()
	case u.wantsCheckpoint():
		u.due, u.checkpoint = false, &checkpoint{begin: s.end.Get(), replaces: u.logBytes}
		for key := range s.partitions.All() {
			u.checkpoint.keys = append(u.checkpoint.keys, key)
		}
	case u.checkpoint == nil || u.checkpoint.written:
		return runtime.Effects{}
	}
	return s.continueCheckpoint(now)
}

// forget schedules the deletion of the share partitions whose topic is gone.
func (s *shard) forget(gone func(Key) bool) {
	for key := range s.partitions.All() {
		if gone(key) {
			s.upkeep.orphans = append(s.upkeep.orphans, key)
		}
	}
}

// deleteOrphans writes some tombstones. If that fails, the next check finds their keys again.
func (s *shard) deleteOrphans() (e runtime.Effects) {
	u := &s.upkeep
	for size := 0; size < stepBytes && len(u.orphans) > 0; u.orphans = u.orphans[1:] {
		r := tombstone(u.orphans[0])
		e.Records, size = append(e.Records, r), size+len(r.Key)
	}
	return e
}

func (s *shard) continueCheckpoint(now time.Time) runtime.Effects {
	u, c := &s.upkeep, s.upkeep.checkpoint
	e := runtime.Effects{Ordered: true, Failed: func(error) { u.checkpoint, u.due = nil, true }}
	for limit := c.bytes + stepBytes; c.bytes < limit && len(c.keys) > 0; {
		if r, ok := s.nextRecord(c, now); ok {
			e.Records, c.bytes = append(e.Records, r), c.bytes+len(r.Key)+len(r.Value)
		}
	}
	if c.written = len(c.keys) == 0; c.written {
		e.Committed = func() {
			c.committed = true
			u.logBytes, u.lastCheckpoint = u.logBytes-c.replaces-c.bytes, c.bytes
		}
	}
	return e
}

// nextRecord returns the next record of c.keys[0], and drops that key after its last one.
func (s *shard) nextRecord(c *checkpoint, now time.Time) (r runtime.Record, ok bool) {
	key := c.keys[0]
	p, exists := s.partitions.Get(key)
	switch {
	case !exists:
		c.large = nil
	case c.large != nil && c.large != p.progress: // reset or rewound between two windows: start again
		c.large = nil
		return r, false
	case c.large != nil:
		r, ok = newRecord(windowRecord, key, 0), true
		if r.Value, c.next = p.progress.encodeWindow(r.Value, c.next); c.next == endOfOffsets {
			c.large = nil
		}
	default:
		ranges, fits := p.progress.ranges(maxSnapshotRanges)
		v := snapshot{
			header: p.header, Update: Update{StartOffset: p.progress.start, Ranges: ranges}, partial: !fits,
			writtenMs: now.UnixMilli(), finished: p.finishedCount(),
		}
		v.snapshotEpoch++
		r, ok = v.record(key), true
		if !fits {
			c.large, c.next = p.progress, 0
		}
	}
	if c.large == nil {
		c.keys = c.keys[1:]
	}
	return r, ok
}
