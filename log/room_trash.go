package log

import (
	"slices"
	"time"

	"ottla/protocol"
)

const (
	// expendableFactor gives the free space that expendable topics must leave above RoomOptions.FreeMin, as a
	// multiple of that setting's default. It has to last until their files are gone.
	expendableFactor = 2
	// hurryFor is how long removals take no pauses after a disk was found short of that space.
	hurryFor = 10 * time.Second
)

// Surplus returns the first of the expendable topics, as many as must be deleted to keep the disks from refusing
// writes. While deleted files are still being removed, it hurries that and returns none. It may load logs.
func (s *Store) Surplus(expendable []protocol.TopicID) (surplus []protocol.TopicID) {
	lacking := map[*directory]int64{}
	for _, d := range s.dirs {
		if n := d.room.lacking(); n > 0 {
			lacking[d] = n
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	s.removals.hurryUntilMs.Store(nowMs() + hurryFor.Milliseconds())
	if s.removals.unfinished.Load() > 0 {
		s.removals.stir()
		return nil
	}
	folders := map[protocol.TopicID][]Folder{}
	for _, f := range s.Folders() {
		folders[f.ID] = append(folders[f.ID], f)
	}
	for _, id := range expendable {
		helps := false
		for d, n := range lacking {
			helps = helps || (n > 0 && slices.ContainsFunc(folders[id], func(f Folder) bool { return f.Directory == d.path }))
		}
		if !helps {
			continue
		}
		surplus = append(surplus, id)
		logs := s.LogsOf(id)
		if len(logs) == 0 {
			break // it is being renamed, so its size is unknown
		}
		for _, l := range logs {
			lacking[l.dir()] -= l.Size()
		}
	}
	return surplus
}

// lacking returns how many bytes expendable topics must give up.
func (r *room) lacking() int64 {
	total := r.total.Load()
	wanted := r.freeMin(total) + expendableFactor*DefaultFreeMin(total)
	if r.mirrorWaits() {
		wanted += r.reserve.Load()
	}
	if r.dir.err() != nil || total == 0 || r.free.Load() >= wanted {
		return 0
	}
	space, err := r.dir.fs.Space(r.dir.path) // the last look may be older than the last removal
	if err != nil {
		return 0 // the next look reports it
	}
	return wanted - space.Free
}
