package state

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// Next returns the topic after a transition, or t itself if that changes nothing. leaderEpochs has the current
// epoch of each partition, and at is the metadata offset of the change.
//
//	mirroring ◀──▶ forwarding
//	    ▲              ▲
//	    └▶ promoting ◀─┘        back only to where it came from, and not if forced
//	           └▶ promoted      final
func (t *Topic) Next(
	tr Transition, leaderEpochs []protocol.LeaderEpoch, at protocol.Offset, nowMs int64,
) (*Topic, error) {
	if t.Phase == tr.To && (t.Forced || !tr.Force || tr.To != Promoting) {
		return t, nil
	}
	if err := t.check(tr, leaderEpochs); err != nil {
		return nil, err
	}
	next := *t
	next.Phase, next.Version, next.SinceMs, next.Previous = tr.To, at, nowMs, ""
	switch {
	case tr.To == Promoted:
		next.Ends, next.Compacted = tr.Ends, nil
	case tr.To == Promoting && tr.Force:
		next.Forced, next.OffsetsCopiedMs = true, tr.OffsetsCopiedMs
	case tr.To == Promoting:
		next.Previous = t.Phase
	}
	return &next, nil
}

func (t *Topic) check(tr Transition, leaderEpochs []protocol.LeaderEpoch) error {
	switch {
	case t.Phase == Promoted:
		return protocol.Errorf(kerr.InvalidRequest, "Topic %s is promoted, which cannot be undone.", t.Name)
	case t.Version != tr.Version:
		return protocol.Errorf(kerr.InvalidUpdateVersion, "Topic %s has changed its state to %s.", t.Name, t.Phase)
	case tr.To == Promoting && tr.Force:
		return nil
	case t.Phase == Promoting && tr.To == Promoted:
		return t.checkEnds(tr.Ends, leaderEpochs)
	case t.Phase == Promoting && !t.Forced && tr.To == t.Previous, t.Phase == Forwarding && tr.To == Mirroring:
		return nil
	case t.Phase != Promoting && (tr.To == Forwarding || tr.To == Promoting):
		return t.checkNotStopped()
	}
	return protocol.Errorf(kerr.InvalidRequest, "Topic %s cannot go from %s to %s.", t.Name, t.Phase, tr.To)
}

// checkEnds accepts only what the current leaders have reported. A new leader goes on copying.
func (t *Topic) checkEnds(ends []End, leaderEpochs []protocol.LeaderEpoch) error {
	current := func(e End, epoch protocol.LeaderEpoch) bool { return e.LeaderEpoch == epoch }
	switch {
	case !slices.EqualFunc(ends, leaderEpochs, current):
		return protocol.Errorf(kerr.FencedLeaderEpoch, "A leader of topic %s has changed.", t.Name)
	case t.Forced:
		return nil
	}
	return t.checkNotStopped()
}

func (t *Topic) checkNotStopped() error {
	if len(t.Stopped) == 0 {
		return nil
	}
	first := slices.Min(slices.Collect(maps.Keys(t.Stopped)))
	return protocol.Errorf(kerr.InvalidRequest, "Partition %s-%d is stopped: %s", t.Name, first, t.Stopped[first])
}
