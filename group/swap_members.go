package group

// This file follows a member from its removal by a swap until it has dropped its positions. Meanwhile the member is
// spared the errors that clients take for fatal, and cannot commit a position of the name's previous topic.

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/protocol"
)

// rewindTime is how long after a swap a member may still be processing records of the previous topic. It is the
// default of max.poll.interval.ms.
const rewindTime = 5 * time.Minute

// errNotRewound is an error that no client retries with the same offsets.
var errNotRewound = protocol.Errorf(kerr.UnknownMemberID, "The member has not fetched its offsets since the restore.")

type groupMember struct{ group, member string }

// rewoundMember is what this coordinator has seen of a member since a swap.
type rewoundMember struct {
	at       time.Time
	expelled bool
	fetched  bool // it has fetched offsets as a member, after any removal
}

func (s *Shard) noteRewound(m groupMember, r rewoundMember) {
	if s.rewound == nil {
		s.rewound = map[groupMember]rewoundMember{}
	}
	s.rewound[m] = r
}

// forgetRewound keeps an entry beyond rewindTime, which counts from the end of the swap by the controller's clock.
func (s *Shard) forgetRewound(now time.Time) {
	maps.DeleteFunc(s.rewound, func(_ groupMember, r rewoundMember) bool { return now.Sub(r.at) > 2*rewindTime })
}

func swappedLately(topics Topics, id protocol.TopicID, now time.Time) bool {
	w, ok := topics.(swapWatcher)
	return ok && now.Sub(w.SwappedAt(id)) < rewindTime
}

// checkRewound refuses a commit that its group type would accept, if the offsets may be those of the previous topic.
// Java's consumer of KIP-848 stamps a commit when it sends it. So old positions arrive without an epoch once it knows
// of its removal, which an empty group accepts, and with the new epoch once its background thread has rejoined. It
// fetches offsets only in poll, when the application has finished the old records.
func (s *Shard) checkRewound(now time.Time, c kind.Commit, topics []kmsg.OffsetCommitRequestTopic) error {
	swapped := func(t kmsg.OffsetCommitRequestTopic) bool { return swappedLately(s.topics, t.TopicID, now) }
	if c.Member == "" || !slices.ContainsFunc(topics, swapped) {
		return nil
	}
	seen, isMember := s.rewound[groupMember{c.Group, c.Member}], c.Epoch >= 0
	rewound := isMember && seen.fetched
	if s.isClassic(s.typeOf(c.Group)) { // also that of a librdkafka consumer that has a member id, and has never joined
		rewound = isMember || !seen.expelled
	}
	if !rewound {
		return errNotRewound
	}
	return nil
}

// rewindRefused makes a member fetch its offsets if checkRewound has refused it. It may have fetched them from an
// earlier coordinator, and would then never do so again.
func (s *Shard) rewindRefused(now time.Time, c kind.Commit, refusal error) runtime.Effects {
	if !errors.Is(refusal, errNotRewound) || c.Epoch < 0 || s.rewound[groupMember{c.Group, c.Member}].expelled {
		return runtime.Effects{}
	}
	return s.expel(now, c.Group, []string{c.Member}, "a topic was restored")
}

// noteFetch records that a member asks for its offsets in a topic that was swapped lately.
func (c *Coordinator) noteFetch(client protocol.Client, g *kmsg.OffsetFetchRequestGroup) {
	now := time.Now()
	swapped := func(t kmsg.OffsetFetchRequestGroupTopic) bool {
		if t.TopicID == (protocol.TopicID{}) {
			t.TopicID, _ = c.Topics.ID(t.Topic)
		}
		return swappedLately(c.Topics, t.TopicID, now)
	}
	if !slices.ContainsFunc(g.Topics, swapped) {
		return
	}
	group, member := g.Group, g.MemberID
	c.read(group, func(s *Shard, committed protocol.Offset, now time.Time) {
		s.noteFetched(committed, now, group, func(m kind.Member) bool {
			if member == nil { // librdkafka leaves it out
				return m.Client.ID == client.ID
			}
			return m.ID == *member
		})
	}, func(error) {}) // the OffsetFetch fails likewise
}

func (s *Shard) noteFetched(committed protocol.Offset, now time.Time, group string, isSender func(kind.Member) bool) {
	t := s.typeOf(group)
	if s.isClassic(t) {
		return
	}
	view, _ := t.View(committed, group)
	for _, m := range view.Members {
		if key := (groupMember{group, m.ID}); isSender(m) {
			s.noteRewound(key, rewoundMember{at: now, expelled: s.rewound[key].expelled, fetched: true})
		}
	}
}

// wasExpelled reports whether an OffsetFetch is from a member that may not know yet that it was removed. It gets its
// offsets, because the Java consumer throws UNKNOWN_MEMBER_ID from poll. Its next heartbeat makes it rejoin.
func (s *Shard) wasExpelled(g *kmsg.OffsetFetchRequestGroup) bool {
	return g.MemberID != nil && s.rewound[groupMember{g.Group, *g.MemberID}].expelled
}

// refusalFor has a removed member rejoin also if its empty group has since expired or become a classic one. Clients
// take GROUP_ID_NOT_FOUND for fatal.
func (s *Shard) refusalFor(m groupMember, epoch int32, err error) error {
	if s.rewound[m].expelled && epoch > 0 && errors.Is(err, kerr.GroupIDNotFound) {
		return kerr.UnknownMemberID
	}
	return err
}
