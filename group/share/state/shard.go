package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/group/runtime"
	"ottla/log/timeline"
	"ottla/protocol"
)

// partition is the state of one share partition. A snapshot replaces progress, an update changes it
// in place.
type partition struct {
	header
	progress *progress
}

// shard is the state machine of one partition of Topic.
//
// The runtime rolls the timeline back when an append fails, but a progress is too large to copy for
// each update. So Apply only notes an update in the journal, and the update reaches its progress
// once it is known to be in the log.
type shard struct {
	runtime.Plain
	cluster    Cluster
	timeline   *timeline.Timeline
	partitions *timeline.Map[Key, partition]
	end        *timeline.Value[protocol.Offset] // one past the last record that was applied
	journal    []journalEntry                   // ascending
	upkeep     upkeep
	listing    listing
}

type journalEntry struct {
	offset protocol.Offset
	to     *progress
	update Update
}

// newShard returns an empty shard. prune deletes the records of its log before an offset.
func newShard(cluster Cluster, t *timeline.Timeline, prune func(before protocol.Offset)) *shard {
	return &shard{
		cluster: cluster, timeline: t, partitions: timeline.NewMap[Key, partition](t),
		end: timeline.NewValue[protocol.Offset](t, 0), upkeep: upkeep{prune: prune}, listing: newListing(t),
	}
}

// loading reports whether the log is being replayed. Nothing is rolled back then.
func (s *shard) loading() bool { return s.timeline.Committed() < 0 }

// flush drops the journal entries that were rolled back, and applies those below an offset.
func (s *shard) flush(below protocol.Offset) {
	kept := len(s.journal)
	for kept > 0 && s.journal[kept-1].offset >= s.end.Get() {
		kept--
	}
	done := 0
	for ; done < kept && s.journal[done].offset < below; done++ {
		s.journal[done].to.apply(s.journal[done].update)
	}
	s.journal = slices.Delete(slices.Delete(s.journal, kept, len(s.journal)), 0, done)
}

func (s *shard) flushCommitted() { s.flush(protocol.Offset(s.timeline.Committed())) }

// Apply implements runtime.Machine. It skips record types that it does not know, as Kafka does.
func (s *shard) Apply(offset protocol.Offset, r runtime.Record) error {
	s.flushCommitted()
	s.end.Set(offset + 1)
	s.upkeep.logBytes += len(r.Key) + len(r.Value)
	keyReader := kbin.Reader{Src: r.Key}
	recordType := keyReader.Int16()
	if recordType != snapshotRecord && recordType != updateRecord && recordType != windowRecord {
		return nil
	}
	key := readKey(&keyReader)
	if !keyReader.Ok() {
		return fmt.Errorf("%w: record key", errMalformed)
	}
	if r.Value == nil {
		if recordType == snapshotRecord {
			s.partitions.Delete(key)
			s.listing.changed()
		}
		return nil
	}
	var err error
	value := kbin.Reader{Src: r.Value}
	switch version := value.Int16(); {
	case version != 0:
		err = fmt.Errorf("unknown value version %d", version)
	case recordType == snapshotRecord:
		err = s.applySnapshot(key, &value)
	case recordType == updateRecord:
		err = s.applyUpdate(offset, key, &value)
	default:
		err = s.applyWindow(key, value.Src)
	}
	if err != nil {
		return fmt.Errorf("share partition %q: %w", key, err)
	}
	return nil
}

func (s *shard) applySnapshot(key Key, value *kbin.Reader) error {
	v, err := decodeSnapshot(value)
	if err != nil {
		return err
	}
	p, exists := s.partitions.Get(key)
	if exists {
		v.epochs.Leader = max(v.epochs.Leader, p.epochs.Leader) // Kafka's reset writes 0
	}
	if !exists || v.epochs.Incarnation != p.epochs.Incarnation {
		s.listing.changed()
	}
	if !exists || !v.partial {
		p.progress = newProgress()
	} else if v.rewindTo != nil {
		p.progress = p.progress.below(*v.rewindTo)
	}
	p.header = v.header
	p.progress.apply(v.Update) // a live partial snapshot only repeats what the progress has
	s.partitions.Set(key, p)
	return nil
}

// applyUpdate ignores an update whose snapshot was pruned: a later checkpoint includes it.
func (s *shard) applyUpdate(offset protocol.Offset, key Key, value *kbin.Reader) error {
	v, err := decodeUpdate(value)
	p, exists := s.partitions.Get(key)
	if err != nil || !exists {
		return err
	}
	before := p.header
	p.epochs.Leader = max(p.epochs.Leader, v.leaderEpoch)
	// Kafka, whose state has no incarnation, may write in an older epoch than that of the records.
	if (v.StartOffset != protocol.NoOffset || len(v.Ranges) > 0) && p.epochs.Incarnation != 0 {
		p.writtenIn = max(p.writtenIn, v.leaderEpoch)
	}
	if p.header != before {
		s.partitions.Set(key, p)
	}
	if s.loading() {
		p.progress.apply(v.Update)
	} else {
		s.journal = append(s.journal, journalEntry{offset: offset, to: p.progress, update: v.Update})
	}
	return nil
}

// applyWindow has nothing to add outside a load, because the window was made from the progress.
func (s *shard) applyWindow(key Key, value []byte) error {
	w, err := decodeWindow(value)
	if p, exists := s.partitions.Get(key); err == nil && exists && s.loading() {
		p.progress.merge(w)
	}
	return err
}

// Loaded implements runtime.Machine.
func (s *shard) Loaded(now time.Time) runtime.Effects {
	s.upkeep.nextCheck = now.Add(checkInterval)
	return runtime.Effects{}
}

// Close implements runtime.Machine. No request waits in soft state.
func (s *shard) Close(error) {}
