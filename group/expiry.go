package group

import (
	"math"
	"slices"
	"strings"
	"time"

	"ottla/group/kind"
	"ottla/group/offsets"
	"ottla/group/runtime"
	"ottla/protocol"
)

// strictExpiryLevel is the level of ottla.metadata from which Settings.RetentionSet counts. Earlier releases took the
// setting for a minimum, so an upgrade that can still be rolled back deletes no offset that they would use.
const strictExpiryLevel = 9

// inFirstRetention reports whether it is too soon after a restore or an upgrade for anything to expire.
func (s *Shard) inFirstRetention(cluster kind.Cluster, now time.Time) bool {
	return now.Sub(cluster.OffsetRetentionStart()) < s.settings.Retention
}

// expireOffsets deletes the abandoned offsets that nothing holds (KIP-211), and the empty groups that have none left.
// What does not fit into one append waits for the next call, which is at once.
func (s *Shard) expireOffsets(now time.Time) []runtime.Record {
	s.nextCheck = now.Add(s.settings.RetentionCheck)
	s.noteMembers(now)
	cluster := s.shares.Cluster()
	strict := s.settings.RetentionSet && cluster.Feature(protocol.MetadataFeature) >= strictExpiryLevel
	tooSoon := s.inFirstRetention(cluster, now)
	var records []runtime.Record
	for _, id := range slices.Sorted(s.groupIDs) {
		use := s.useOf(id, now)
		if !use.empty && !strict {
			continue
		}
		rule := use.rule
		var lastCommits map[protocol.TopicID]int64
		rule.Held = func(tp protocol.TopicPartition, c offsets.Commit) bool {
			if c.AtStart && !strict { // an added partition may get its first record long after the group has stopped
				if lastCommits == nil {
					lastCommits = s.offsets.LastCommits(id, s.topics.ID)
				}
				if lastCommits[c.TopicID] > 0 {
					return true
				}
			}
			return tooSoon || use.subscribes(tp.Topic) || s.held(now, id, tp, c, strict)
		}
		gone := s.offsets.Expire(id, rule)
		part, whole := atMost(append(records, gone...))
		if records = part; !whole {
			s.nextCheck = now
			return records
		}
		fencesMembers := now.Sub(s.expelledAt) < 24*time.Hour && !s.isClassic(use.groups) // see checkSwaps
		if use.empty && len(gone) == s.offsets.Len(id) && !s.offsets.Waits(id) && !fencesMembers {
			records = append(records, use.groups.Delete(id)...)
		}
	}
	s.remote.checked()
	return records
}

// noteMembers updates lastActive. Without it, a group that has long had nothing to commit on a quiet topic would
// lose its offsets to a check that finds it empty during a restart of its consumers.
func (s *Shard) noteMembers(now time.Time) {
	active := map[string]time.Time{}
	for _, t := range []kind.Groups{s.consumers, s.streams} {
		for id := range t.IDs() {
			if _, empty := t.EmptySince(id); !empty {
				active[id] = now
			} else if at, seen := s.lastActive[id]; seen {
				active[id] = at
			}
		}
	}
	s.lastActive = active
}

// noteChange updates lastActive after a group's record, because members can come and go between two checks.
func (s *Shard) noteChange(t kind.Groups, group string) {
	if s.loadedAt.IsZero() || s.isClassic(t) || !t.Has(group) {
		return
	}
	if _, empty := t.EmptySince(group); !empty {
		s.lastActive[strings.Clone(group)] = s.nextCheck
	}
}

// groupUse tells which offsets a group has abandoned: those that are past their retention, of topics to which no
// member subscribes. It is valid during one turn of the shard.
type groupUse struct {
	id     string
	groups kind.Groups
	empty  bool
	rule   offsets.Expiry          // without Held
	reads  func(topic string) bool // set on first use, because that parses the members' metadata
	state  string                  // set on first use too
}

func (s *Shard) useOf(group string, now time.Time) groupUse {
	u := groupUse{id: group, groups: s.typeOf(group), rule: offsets.Expiry{Now: now, Retention: s.settings.Retention}}
	u.rule.Since, u.empty = u.groups.EmptySince(group)
	if u.empty && u.rule.Since.IsZero() {
		u.rule.Since = s.lastActive[group]
	}
	return u
}

func (u *groupUse) abandoned(topic string, c offsets.Commit) bool {
	return u.rule.Expired(c) && !u.subscribes(topic)
}

// subscribes is also true if the members do not tell their topics, and while members join or the group rebalances.
func (u *groupUse) subscribes(topic string) bool {
	if u.empty {
		return false
	}
	if u.reads == nil {
		reads, unknown := u.groups.Subscriptions(u.id)
		if unknown != nil {
			reads = func(string) bool { return true }
		}
		u.reads = reads
	}
	if u.reads(topic) {
		return true
	}
	if u.state == "" {
		view, _ := u.groups.View(math.MaxInt64, u.id)
		u.state = view.State
	}
	return u.state != "Stable"
}

// held reports whether an abandoned offset stays. With strict, the partition's records do not hold it.
func (s *Shard) held(now time.Time, group string, tp protocol.TopicPartition, c offsets.Commit, strict bool) bool {
	id, exists := s.topics.ID(tp.Topic)
	if exists && s.mirrors != nil && s.mirrors.Follows(group, tp.Topic) {
		return true
	}
	if !exists || !c.Meant(id) {
		name, _, _ := s.shares.Cluster().Locate(c.TopicID)
		return name != "" // Topics learns of a restore a moment later
	}
	if now.Sub(s.topics.Restore(id).At) < s.settings.Retention {
		return true // the group could not commit while the topic was in the trash
	}
	// The age of a mirror's copy does not tell when the group was last active at the source.
	if strict && (c.AtStart || s.offsets.IsOwn(group, tp, id)) {
		return false
	}
	if c.IsNote() {
		return true // without its progress, a copy would repeat records
	}
	start, end, known := s.topics.Bounds(tp)
	if !known {
		start, end, known = s.remote.bounds(tp, id)
	}
	// An offset at the end counts too: its group has read the records, and would read them again without it.
	return !known || (start < end && start <= c.Offset)
}

// forgetDeleted returns the next append that forgets the positions in deleted topics. It stays due until it finds
// nothing to write, so a failed write is repeated.
func (s *Shard) forgetDeleted() []runtime.Record {
	records, _ := atMost(s.offsets.DeleteTopics(s.deleted))
	if len(records) == 0 {
		records = s.shares.TopicsDeleted(s.deleted)
	}
	if len(records) == 0 {
		s.deleted = map[protocol.TopicID]string{}
	}
	return records
}

// maxForgotten bounds the bytes of tombstones in one append. With what sessions that end write it stays below the runtime's bound of 1 MiB.
const maxForgotten = 256 << 10

// atMost is the first of the tombstones, as many as go into one append, and whether these are all.
func atMost(records []runtime.Record) (part []runtime.Record, whole bool) {
	size := 0
	for n, r := range records {
		if size += len(r.Key) + 32; size > maxForgotten {
			return records[:n], false
		}
	}
	return records, true
}
