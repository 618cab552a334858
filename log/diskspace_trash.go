package log

import (
	"slices"
	"time"

	"ottla/protocol"
)

const (
	// expendableFactor gives the free space that expendable topics must leave above DiskSpaceOptions.FreeMin, as a
	// multiple of that setting's default. It has to last until their files are gone.
	expendableFactor = 2
	// spareShare is the part of the space that is left for writes which small topics may keep even so. A disk that is
	// always nearly full would otherwise have no trash, and gain nothing by that.
	spareShare = 10
	// emptyLogBytes is about what a partition's directory and its small files take.
	emptyLogBytes = 32 << 10
	// hurryFor is how long removals take no pauses after a disk was found short of that space.
	hurryFor = 10 * time.Second
)

// Surplus returns the first of the expendable topics, as many as must be deleted to keep a disk from refusing
// writes. While deleted files are still being removed, it hurries that and returns none. It may load logs.
func (s *Store) Surplus(expendable []protocol.TopicID) []protocol.TopicID {
	for _, d := range s.dirs {
		lacking, writable := d.space.shortage(0)
		if lacking <= 0 {
			continue
		}
		s.removals.hurryUntilMs.Store(nowMs() + hurryFor.Milliseconds())
		if s.removals.unfinished.Load() > 0 {
			s.removals.wakeUp()
			return nil
		}
		if surplus := d.surplus(expendable, lacking, writable); len(surplus) > 0 {
			return surplus
		}
	}
	return nil
}

// ForeseeSurplus returns what Surplus would give up on all disks, once they hold a second copy of the topic doubled.
// That may be zero.
func (s *Store) ForeseeSurplus(expendable []protocol.TopicID, doubled protocol.TopicID) (all []protocol.TopicID) {
	for _, d := range s.dirs {
		if lacking, writable := d.space.shortage(d.topicSizes(doubled)[doubled]); lacking > 0 {
			all = append(all, d.surplus(expendable, lacking, writable)...)
		}
	}
	return all
}

// topicSizes returns the bytes of each topic's open logs.
func (d *directory) topicSizes(ids ...protocol.TopicID) map[protocol.TopicID]int64 {
	sizes := map[protocol.TopicID]int64{}
	for _, id := range ids {
		sizes[id] = 0
	}
	for _, l := range d.store.logsWhere(func(l *Log) bool {
		_, wanted := sizes[l.id]
		return wanted && l.dir() == d
	}) {
		sizes[l.id] += l.Size() + emptyLogBytes
	}
	return sizes
}

// surplus passes over the last topics that fit into the spareShare.
func (d *directory) surplus(
	expendable []protocol.TopicID, lackingBytes, writableBytes int64,
) (surplus []protocol.TopicID) {
	sizes := d.topicSizes(expendable...)
	spareBytes := writableBytes / spareShare
	for _, id := range slices.Backward(expendable) {
		if size := sizes[id]; size > 0 && size <= spareBytes {
			spareBytes -= size
			delete(sizes, id)
		}
	}
	present := map[protocol.TopicID]bool{}
	d.mu.Lock()
	for _, id := range d.contents.partitions {
		present[id] = true
	}
	d.mu.Unlock()
	for _, id := range expendable {
		switch size, large := sizes[id]; {
		case !large || lackingBytes <= 0:
		case size > 0:
			surplus = append(surplus, id)
			lackingBytes -= size
		case present[id] && writableBytes == 0: // its size is unknown until it is renamed, which a full disk may prevent
			return append(surplus, id)
		}
	}
	return surplus
}

// shortage returns how many bytes expendable topics must give up, and if any, how many can still be written.
// comingBytes count as written.
func (r *diskSpace) shortage(comingBytes int64) (lacking, writable int64) {
	total := r.total.Load()
	floor := r.freeMin(total) + comingBytes
	if r.mirrorWaits() {
		floor += r.reserve.Load()
	}
	wanted := floor + expendableFactor*DefaultFreeMin(total)
	if r.dir.err() != nil || total == 0 || r.free.Load() >= wanted {
		return 0, 0
	}
	space, err := r.dir.fs.Space(r.dir.path) // the last check may be older than the last removal
	if err != nil {
		return 0, 0 // the next check reports it
	}
	if r.refusal.Load() == nil {
		writable = max(0, space.Free-floor)
	}
	return wanted - space.Free, writable
}
