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

const (
	// rewindTime is how long after a swap a member may still be processing records of the previous topic, unless it has
	// a longer rebalance timeout. It is the default of max.poll.interval.ms.
	rewindTime = 5 * time.Minute
	// rejoinTime is how long a member that an earlier coordinator has removed may take to rejoin.
	rejoinTime = time.Minute
)

// errNotRewound is an error that no client retries with the same offsets.
var errNotRewound = protocol.Errorf(kerr.UnknownMemberID, "The member has not fetched its offsets since the restore.")

type groupMember struct{ group, member string }

// rewoundMember is what this coordinator has seen of a member since a swap.
type rewoundMember struct {
	until    time.Time // when it has finished the previous topic's records at the latest
	expelled bool
	// assigned and fetched say that it has acknowledged an assignment and fetched offsets, after any removal.
	assigned, fetched bool
}

func (s *Shard) noteRewound(now time.Time, m groupMember, change func(*rewoundMember)) {
	if s.rewound == nil {
		s.rewound = map[groupMember]rewoundMember{}
	}
	seen, known := s.rewound[m]
	if !known {
		seen.until = now.Add(rewindTime)
	}
	change(&seen)
	s.rewound[m] = seen
}

// noteExpelled is called before a member's removal is decided, and returns what follows from its outcome.
func (s *Shard) noteExpelled(now time.Time, m groupMember) runtime.Effects {
	timeout, _ := s.consumers.RebalanceTimeout(m.group, m.member)
	until, earlier := now.Add(max(timeout, rewindTime)), s.rewound[m]
	note := func() {
		s.noteRewound(now, m, func(seen *rewoundMember) {
			*seen = rewoundMember{until: seen.until, expelled: true}
			if until.After(seen.until) { // the swap of another topic may hold the member for longer
				seen.until = until
			}
		})
	}
	undo := func(error) {
		if earlier.expelled {
			s.rewound[m] = earlier
		} else {
			delete(s.rewound, m)
		}
	}
	note()
	// An OffsetFetch still finds the member until its removal is committed, and must not count.
	return runtime.Effects{Committed: note, Failed: undo}
}

// forgetRewound keeps an entry for longer than any check needs it, also by the controller's clock.
func (s *Shard) forgetRewound(now time.Time) {
	maps.DeleteFunc(s.rewound, func(_ groupMember, seen rewoundMember) bool { return now.Sub(seen.until) > rewindTime })
}

func swappedAt(topics Topics, id protocol.TopicID) time.Time {
	if w, ok := topics.(swapWatcher); ok {
		return w.SwappedAt(id)
	}
	return time.Time{}
}

// mayHaveMissedRemovals reports whether an earlier coordinator may have removed members for a recent swap.
func (s *Shard) mayHaveMissedRemovals(now, swapped time.Time) bool {
	return now.Sub(swapped) < rewindTime && s.loadedAt.After(swapped.Add(-rejoinTime))
}

// checkRewound refuses a commit that its group type would accept, if the offsets may be those of the previous topic.
// Java's consumer of KIP-848 stamps a commit when it sends it. So old positions arrive without an epoch once it knows
// of its removal, which an empty group accepts, and with the new epoch once its background thread has rejoined. The
// application has finished the old records when it polls again. Only then does the consumer fetch offsets by itself,
// and its newer versions acknowledge an assignment.
func (s *Shard) checkRewound(now time.Time, c kind.Commit, topics []kmsg.OffsetCommitRequestTopic) error {
	if c.Member == "" {
		return nil
	}
	seen := s.rewound[groupMember{c.Group, c.Member}]
	expelled := seen.expelled && now.Before(seen.until)
	for _, t := range topics {
		swapped, stale := swappedAt(s.topics, t.TopicID), false
		switch {
		case swapped.IsZero():
		case c.Epoch < 0: // in a classic group, librdkafka sends an id that has never joined
			stale = expelled || (now.Sub(swapped) < rewindTime && !s.isClassic(s.typeOf(c.Group)))
		case !(seen.assigned && seen.fetched):
			_, rejoinsInBackground := s.consumers.RebalanceTimeout(c.Group, c.Member)
			stale = rejoinsInBackground && (expelled || s.mayHaveMissedRemovals(now, swapped))
		}
		if stale {
			return errNotRewound
		}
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

// noteHeartbeat takes a heartbeat that the group has accepted.
func (s *Shard) noteHeartbeat(now time.Time, req *kmsg.ConsumerGroupHeartbeatRequest) {
	m := groupMember{req.Group, req.MemberID}
	_, known := s.rewound[m]
	matters := func(t kmsg.ConsumerGroupHeartbeatRequestTopic) bool {
		return len(t.Partitions) > 0 && (known || s.mayHaveMissedRemovals(now, swappedAt(s.topics, t.TopicID)))
	}
	if req.MemberEpoch > 0 && slices.ContainsFunc(req.Topics, matters) {
		s.noteRewound(now, m, func(seen *rewoundMember) { seen.assigned = true })
	}
}

// noteFetch records that a member asks for its offsets in a topic that has been swapped.
func (c *Coordinator) noteFetch(client protocol.Client, g *kmsg.OffsetFetchRequestGroup) {
	var last time.Time
	for _, t := range g.Topics {
		if t.TopicID == (protocol.TopicID{}) {
			t.TopicID, _ = c.Topics.ID(t.Topic)
		}
		if at := swappedAt(c.Topics, t.TopicID); at.After(last) {
			last = at
		}
	}
	if last.IsZero() {
		return
	}
	request, swapped := *g, last
	c.read(g.Group, func(s *Shard, committed protocol.Offset, now time.Time) {
		missed := s.mayHaveMissedRemovals(now, swapped)
		if !missed && len(s.rewound) == 0 {
			return
		}
		for _, id := range s.sendersOf(committed, client, request) {
			m := groupMember{request.Group, id}
			if _, known := s.rewound[m]; known || missed {
				s.noteRewound(now, m, func(seen *rewoundMember) { seen.fetched = true })
			}
		}
	}, func(error) {}) // the OffsetFetch fails likewise
}

// sendersOf returns the members of a consumer group that may have sent an OffsetFetch. librdkafka names none.
func (s *Shard) sendersOf(
	committed protocol.Offset, client protocol.Client, g kmsg.OffsetFetchRequestGroup,
) (ids []string) {
	if g.MemberID != nil {
		if s.consumers.Has(g.Group) && s.consumers.CheckFetch(committed, g.Group, g.MemberID, g.MemberEpoch) == nil {
			ids = append(ids, *g.MemberID)
		}
		return ids
	}
	view, _ := s.consumers.View(committed, g.Group)
	for _, m := range view.Members {
		if m.Client == client {
			ids = append(ids, m.ID)
		}
	}
	return ids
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
