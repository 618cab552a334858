package journal

// This file decides whether the loss of a session's last objects matters. No broker can write those of an ended
// session again, but the partitions' later leaders replace all that they had.

import (
	"slices"

	"ottla/controller/image"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

// dropReplaced removes the problems of sessions that no restore needs. img is the newest metadata, of generation g.
func (v *View) dropReplaced(img *image.Image, g prefix.Generation) {
	byID := map[sessionID]*session{}
	for _, s := range v.sessions {
		byID[s.id] = s
	}
	for _, s := range v.sessions {
		if len(s.problems) > 0 && s.id.generation <= g && v.replaced(s, img, g, byID) {
			v.Problems = slices.DeleteFunc(v.Problems, func(text string) bool { return slices.Contains(s.problems, text) })
		}
	}
}

// replaced reports whether other sessions have the newest chain or mark of every partition.
func (v *View) replaced(s *session, img *image.Image, g prefix.Generation, byID map[sessionID]*session) bool {
	for t := range img.Topics() {
		chained := Copies(img, t.Name)
		if img.IsInternal(t.Name) && !chained {
			continue
		}
		for n := range t.Partitions {
			p, state := protocol.TopicIDPartition{ID: t.ID, Partition: int32(n)}, &t.Partitions[n]
			var leader *session
			if b := img.Broker(state.Leader); b != nil {
				leader = byID[sessionID{g, b.ID, b.Incarnation}]
			}
			if leader == s {
				return false
			}
			holder, epoch := v.newest(p, chained)
			switch {
			case state.HasFirstLeader(): // no other session has led it
			case holder != nil && holder == leader:
			case holder != nil && holder != s && holder.id.generation == g && epoch >= state.LeaderEpoch-1:
			case !chained && !img.HasPointers(t.Name) && v.estimatedBesides(s, p):
			default:
				return false
			}
		}
	}
	return true
}

// newest returns the session with the newest chain or exact mark of a partition, and its leader epoch.
func (v *View) newest(p protocol.TopicIDPartition, chained bool) (*session, protocol.LeaderEpoch) {
	if s := v.chains[p]; chained && s != nil {
		return s, s.manifest.chains[p].epoch
	}
	if s := v.marks[p]; !chained && s != nil {
		return s, s.manifest.marks[p].epoch
	}
	return nil, protocol.NoLeaderEpoch
}

// estimatedBesides reports whether a session other than s has an estimated mark of p.
func (v *View) estimatedBesides(s *session, p protocol.TopicIDPartition) bool {
	return slices.ContainsFunc(v.sessions, func(other *session) bool {
		if other == s || other.manifest == nil {
			return false
		}
		k, marked := other.manifest.marks[p]
		return marked && k.estimated()
	})
}
