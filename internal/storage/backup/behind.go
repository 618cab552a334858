package backup

// This file lets the moments go on without the partitions that are unavailable.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/controller/record"
	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

const (
	// behindPatience outlasts a leader change, which should make no moment partial.
	behindPatience = 10 * time.Second
	// maxNamedBehind bounds the status that all brokers get after each round.
	maxNamedBehind = 10
)

// behindSince has the partitions that a round cannot bring up to its cut, and since when no round could.
type behindSince map[protocol.TopicIDPartition]time.Time

var errPartial = errors.New("only a partial moment was taken")

func (r *round) allowsBehind() bool { return r.image.MetadataLevel() >= record.LevelOfPartialMoments }

func (r *round) leaveBehind(why error, partitions ...protocol.TopicIDPartition) {
	r.whyBehind = cmp.Or(r.whyBehind, why)
	for _, p := range partitions {
		r.behind[p] = cmp.Or(r.lastBehind[p], time.Now())
	}
}

func (r *round) isBehind(p protocol.TopicIDPartition) bool { return !r.behind[p].IsZero() }

// leaveMergesBehind marks each topic that has taken a name before it has all records of its sources. They are in the
// trash, which no moment has. The topic is copied all the same.
func (r *round) leaveMergesBehind() {
	for _, t := range r.image.SwappingTopics() {
		swap := r.image.Swap(t.ID)
		if (!swap.Merge && swap.Repartition == nil) || r.passOf(protocol.TopicIDPartition{ID: t.ID}) == "" {
			continue
		}
		why := fmt.Errorf("the restore of topic %s has not merged the last records yet", t.Name)
		if swap.Repartition != nil {
			why = fmt.Errorf("the repartition of topic %s has not given the groups their offsets yet", t.Name)
		}
		for n := range int32(len(t.Partitions)) {
			r.leaveBehind(why, protocol.TopicIDPartition{ID: t.ID, Partition: n})
		}
	}
}

// voidIfNewlyBehind gives a partition some time to come back.
func (r *round) voidIfNewlyBehind() {
	for p, since := range r.behind {
		isNew := time.Since(since) < behindPatience && !r.state.Positions[p].Behind
		if isNew || !r.allowsBehind() {
			r.void(r.whyBehind)
			return
		}
	}
}

// markBehind sets Behind in the positions of a moment. A partition without a chain gets an empty one, and so does one
// of __transaction_state. A broken chain stays, because it may be the only copy of the records.
func (r *round) markBehind(step *archive.Step) {
	for p, at := range r.state.Positions {
		if _, changed := step.Changed[p]; at.Behind && !changed && !r.isBehind(p) && r.passOf(p) != "" {
			at.Behind = false
			step.Changed[p] = at
		}
	}
	for p := range r.behind {
		at, changed := step.Changed[p]
		if !changed {
			at = r.state.Positions[p]
		}
		if at.Chain == 0 {
			at = archive.Position{Chain: r.state.Next, LastEpoch: protocol.NoLeaderEpoch}
		}
		if !at.Behind {
			at.Behind = true
			step.Changed[p] = at
		}
	}
}

// describeBehind returns nil if no partition is behind.
func (r *round) describeBehind() *status.BackupBehind {
	if len(r.behind) == 0 {
		return nil
	}
	var names []string
	for p := range r.behind {
		names = append(names, fmt.Sprintf("%s-%d", r.image.TopicByID(p.ID).Name, p.Partition))
	}
	slices.Sort(names)
	return &status.BackupBehind{
		Count: len(names), Partitions: names[:min(len(names), maxNamedBehind)], Cause: r.whyBehind.Error(),
	}
}
