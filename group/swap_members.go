package group

// This file keeps a member that a swap has removed from committing a position of the name's previous topic, and spares
// it the errors that clients take for fatal.

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/protocol"
)

// rewindTime is how long after a swap a member may still be processing records of the previous topic, unless it has a
// longer rebalance timeout. It is the default of max.poll.interval.ms.
const rewindTime = 5 * time.Minute

var (
	// errNotRewound is an error that no client retries with the same offsets.
	errNotRewound = protocol.Errorf(kerr.UnknownMemberID, "The member has not fetched its offsets since the restore.")
	// errMustRejoin is the same for a member that may have fetched them from an earlier coordinator.
	errMustRejoin = protocol.Errorf(kerr.UnknownMemberID, "The member must rejoin, because a topic was restored.")
)

// checkSwaps refuses a commit whose offsets may be those of a name's previous topic, or from before a reset.
//
// Java's consumer of KIP-848 stamps a commit when it sends it. So old positions arrive without an epoch once it knows
// of its removal, which an empty group accepts, and with the new epoch once its background thread has rejoined. In a
// classic group the generation fences them, and librdkafka sends an id that has never joined.
func (s *Shard) checkSwaps(now time.Time, c kind.Commit, topics []kmsg.OffsetCommitRequestTopic) error {
	for _, t := range topics {
		restore := s.topics.Restore(t.TopicID)
		if restore.Swapping {
			return kerr.CoordinatorLoadInProgress
		}
		if !restore.Swapped {
			continue
		}
		if err := s.checkRewound(c, now.Sub(restore.At)); err != nil {
			return err
		}
	}
	if s.wasJustReset(now, c.Group) {
		return s.checkRewound(c, 0)
	}
	return nil
}

// checkRewound refuses a member that may have its positions from before the members were removed, elapsed ago.
func (s *Shard) checkRewound(c kind.Commit, elapsed time.Duration) error {
	if c.Member == "" {
		return nil
	}
	member, found := s.consumers.Unpositioned(c.Group, c.Member)
	switch {
	case c.Epoch < 0 && !s.isClassic(s.typeOf(c.Group)):
		return errNotRewound
	case !found || elapsed >= max(member.RebalanceTimeout, rewindTime):
		return nil
	case member.JoinedElsewhere:
		return errMustRejoin
	}
	return errNotRewound
}

// rewindRefused makes a member fetch its offsets, which it would otherwise never do again.
func (s *Shard) rewindRefused(now time.Time, c kind.Commit, refusal error) runtime.Effects {
	if refusal != errMustRejoin {
		return runtime.Effects{}
	}
	return s.expel(now, c.Group, []string{c.Member}, "a topic was restored, or the offsets were reset")
}

// noteFetch records that a member asks for its offsets in a topic that has been swapped, or after a reset.
func (s *Shard) noteFetch(
	now time.Time, committed protocol.Offset, by protocol.Client, g kmsg.OffsetFetchRequestGroup,
) {
	isFenced := func(t kmsg.OffsetFetchRequestGroupTopic) bool {
		return s.topics.Restore(t.TopicID).Swapped || s.wasJustReset(now, g.Group)
	}
	if slices.ContainsFunc(g.Topics, isFenced) {
		s.consumers.NoteFetch(committed, by, g)
	}
}

// hasJustExpelled reports whether a member may not know yet that a restore has removed it.
func (s *Shard) hasJustExpelled(now time.Time) bool { return now.Sub(s.expelledAt) < rewindTime }

// refusalFor has a removed member rejoin also if its empty group has since expired or become a classic one. Clients
// take GROUP_ID_NOT_FOUND for fatal.
func (s *Shard) refusalFor(now time.Time, epoch int32, err error) error {
	if epoch > 0 && errors.Is(err, kerr.GroupIDNotFound) && s.hasJustExpelled(now) {
		return kerr.UnknownMemberID
	}
	return err
}
