package group

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"time"

	"ottla/group/classic"
	"ottla/group/consumer"
	"ottla/group/kind"
	"ottla/group/offsets"
	"ottla/group/runtime"
	"ottla/group/share"
	"ottla/group/streams"
	"ottla/internal/meta/mirror/position"
	"ottla/log/timeline"
	"ottla/protocol"
)

// groupKey is the record type of a classic group. Types 0 and 1 are committed offsets.
const groupKey = 2

// Shard is the state machine of one partition of __consumer_offsets.
type Shard struct {
	settings Settings
	topics   Topics
	mirrors  position.Mirrors // may be nil
	logger   *slog.Logger
	offsets  *offsets.Store

	groups    *classic.Groups
	consumers *consumer.Groups
	streams   *streams.Groups
	shares    *share.Groups

	leadership context.Context // ends with Close

	loadedAt  time.Time // zero while the log is replayed
	nextCheck time.Time // of expired offsets
	rekeyDue  bool      // offsets.Store.Rekey may have something to write

	types    []kind.Groups               // groups, consumers, streams and shares
	skipped  map[int16]skipped           // by record type, until the load ends
	shadowed []string                    // see findShadowed
	deleted  map[protocol.TopicID]string // the names of the topics for forgetDeleted
	remote   remoteExpiry
	resign   context.CancelFunc // ends Shard.leadership

	shareUpkeep  shareUpkeep
	ledger       ledger
	counts       partitionCounts
	newTopics    *newTopics
	incarnations incarnations
	resetFences  *timeline.Map[string, int64] // see resetFenceKey

	// lastActive is when each consumer or streams group was last seen with members, which its records do not say.
	lastActive map[string]time.Time
	expelledAt time.Time // when a restore or a reset has last removed members
}

// newShard returns a shard whose log is yet to be replayed.
func newShard(o Options, t *timeline.Timeline) *Shard {
	o = o.withDefaults()
	s := &Shard{settings: o.Settings, topics: o.Topics, mirrors: o.Mirrors, logger: o.Logger, offsets: offsets.New(t)}
	s.ledger, s.counts, s.deleted = newLedger(t), newPartitionCounts(t), map[protocol.TopicID]string{}
	s.newTopics, s.resetFences = o.newTopics, timeline.NewMap[string, int64](t)
	s.leadership, s.resign = context.WithCancel(context.Background())
	s.groups = classic.New(t, classic.Options{
		InitialRebalanceDelay: o.Settings.InitialRebalanceDelay, MaxSize: o.Settings.MaxSize, NewID: o.NewID,
	})
	s.offsets.FollowTrash(func() kind.Trash { return o.Cluster() })
	s.offsets.Observe(s.noteOffset)
	s.addTypes(o, t)
	return s
}

// Apply replays a record. A load skips records of unknown types, and logs a warning when it ends.
func (s *Shard) Apply(at protocol.Offset, r runtime.Record) error {
	if len(r.Key) < 2 {
		return fmt.Errorf("record %d of __consumer_offsets: key of %d bytes is too short", at, len(r.Key))
	}
	recordType := int16(binary.BigEndian.Uint16(r.Key))
	if recordType >= 0 && recordType < groupKey {
		group, err := s.offsets.Apply(at, r.Key, r.Value)
		return s.offsetApplied(at, r, group, err)
	}
	if recordType == partitionCountKey || recordType == resetFenceKey {
		apply := s.counts.apply
		if recordType == resetFenceKey {
			apply = s.applyResetFence
		}
		if err := apply(r); err != nil {
			s.skip(at, recordType, err.Error())
		} else {
			s.ledger.apply(r)
		}
		return nil
	}
	for _, t := range s.types {
		if !t.Replays(recordType) {
			continue
		}
		group, err := t.Apply(r)
		switch {
		case err == nil:
			s.applied(t, group, r.Value == nil)
			s.noteChange(t, group)
			if startsEpoch(recordType) {
				s.scheduleRecount(group)
			}
			s.ledger.apply(r)
		case s.loadedAt.IsZero() && !s.isClassic(t):
			s.skip(at, recordType, err.Error()) // for example a newer Kafka's version of the value
		default:
			return fmt.Errorf("record %d of __consumer_offsets: %w", at, err)
		}
		return nil
	}
	s.skip(at, recordType, "unknown record type")
	return nil
}

// ApplyPending replays a record that counts once its producer's transaction commits. Only offsets
// are written in transactions.
func (s *Shard) ApplyPending(at protocol.Offset, of protocol.ProducerID, r runtime.Record) error {
	if len(r.Key) < 2 {
		return fmt.Errorf("record %d of __consumer_offsets: key of %d bytes is too short", at, len(r.Key))
	}
	if recordType := int16(binary.BigEndian.Uint16(r.Key)); recordType < 0 || recordType >= groupKey {
		s.skip(at, recordType, "a transaction holds a record that is not an offset")
		return nil
	}
	group, err := s.offsets.ApplyPending(at, of, r.Key, r.Value)
	return s.offsetApplied(at, r, group, err)
}

func (s *Shard) offsetApplied(at protocol.Offset, r runtime.Record, group string, err error) error {
	if err != nil {
		return fmt.Errorf("record %d of __consumer_offsets: %w", at, err)
	}
	if r.Value != nil {
		s.ensureGroup(group)
	}
	return nil
}

// ApplyEnd ends a producer's transaction.
func (s *Shard) ApplyEnd(of protocol.ProducerID, commit bool) { s.offsets.ApplyEnd(of, commit) }

// Replayed implements runtime.Machine.
func (*Shard) Replayed() {}

// Loaded starts the sessions of members.
func (s *Shard) Loaded(now time.Time) runtime.Effects {
	s.loadedAt, s.nextCheck = now, now.Add(s.settings.RetentionCheck)
	s.scheduleShareUpkeep(now)
	s.rekeyDue = len(s.offsets.Rekey()) > 0
	s.noteMembers(now)
	s.logSkipped()
	s.findShadowed()
	s.scheduleRecounts()
	if s.resetFences.Len() > 0 {
		s.expelledAt = now // the removed members may not know yet
	}
	var e runtime.Effects
	for _, t := range s.types {
		e = runtime.Join(e, t.Loaded(now))
	}
	return translated(e)
}

// Deadline is when the next timeout or check for expired offsets is due. The runtime asks at the end of
// every turn, so this is also where the shard publishes its size.
func (s *Shard) Deadline() time.Time {
	s.publishUsage()
	if len(s.shadowed) > 0 || len(s.deleted) > 0 || s.rekeyDue || len(s.counts.due) > 0 {
		return s.loadedAt
	}
	next := s.nextCheck
	if due := s.shareUpkeep.due; !due.IsZero() && due.Before(next) {
		next = due
	}
	for _, t := range s.types {
		if d := t.Deadline(); !d.IsZero() && d.Before(next) {
			next = d
		}
	}
	return next
}

// Expire does what is due. It stops at the first step that writes, because the next step has to see
// those records. The deadline then stays in the past, so the runtime calls again.
func (s *Shard) Expire(now time.Time) runtime.Effects {
	if len(s.shadowed) > 0 {
		return s.deleteShadowed()
	}
	if len(s.deleted) > 0 {
		if records := s.forgetDeleted(); len(records) > 0 {
			return runtime.Effects{Records: records}
		}
	}
	var e runtime.Effects
	for _, t := range s.types {
		if d := t.Deadline(); d.IsZero() || d.After(now) {
			continue
		}
		if e = runtime.Join(e, t.Expire(now)); len(e.Records) > 0 {
			return translated(e)
		}
	}
	if len(s.counts.due) > 0 {
		if e = runtime.Join(e, s.recount(now)); len(e.Records) > 0 {
			return translated(e)
		}
	}
	if !s.shareUpkeep.due.IsZero() {
		if e = runtime.Join(e, s.keepSharesUp(now)); len(e.Records) > 0 {
			return translated(e)
		}
	}
	if s.rekeyDue || !now.Before(s.nextCheck) {
		e.Records = s.offsets.Rekey()
		s.rekeyDue = len(e.Records) > 0
	}
	if !s.rekeyDue && !now.Before(s.nextCheck) {
		s.checkIdleShares(now)
		s.pruneIncarnations()
		s.scheduleRecounts()
		e.Records = append(s.expireOffsets(now), s.expireResetFences(now)...)
	}
	return translated(e)
}

// Close answers the requests that wait in classic groups, and cancels the share groups' calls.
func (s *Shard) Close(err error) {
	s.groups.Close(err)
	s.resign()
	s.ledger.close()
}
