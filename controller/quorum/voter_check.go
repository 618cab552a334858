package quorum

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"ottla/controller/sabotage"
	"ottla/protocol"
)

// voterCheck comes before a change of the voters: they must store an entry that was written after they were chosen.
// An earlier response may be from a disk that has since been lost, and a quorum whose majority is lost never recovers.
type voterCheck struct {
	changes  []Change
	done     func(error) // nil while there is no check
	index    uint64      // of that entry
	deadline uint64      // a tick
}

const voterCheckTicks = uint64(promotableSilence / tick)

var errAbsent = protocol.Errorf(kerr.RequestTimedOut, "Request timed out waiting for the new voters to respond")

func (q *Machine) startVoterCheck(changes []Change, done func(error)) error {
	if err := q.propose(pending{}, nil); err != nil {
		return err
	}
	q.voters.check = voterCheck{changes, done, q.lastIndex, q.ticks + voterCheckTicks}
	return nil
}

// finishVoterCheck proposes the change once the check has passed, and fails it at the deadline.
func (q *Machine) finishVoterCheck() {
	switch check := q.voters.check; {
	case check.done == nil:
	case check.passed(&q.raftDriver),
		sabotage.On(sabotage.EmptiedNodeVotes) && !q.newRoster(q.controllers()).knowsVoters() && q.applied >= check.index:
		q.voters.check = voterCheck{}
		if err := q.proposeChange(check.changes, check.done); err != nil {
			check.done(err)
		}
	case q.ticks >= check.deadline:
		q.voters.check.fail(errAbsent)
	}
}

// passed reports whether every new voter has the entry, and so has a majority of the voters after the change.
func (c voterCheck) passed(r *raftDriver) bool {
	absent := votersAfter(r.conf, c.changes)
	mayBeAbsent := (len(absent) - 1) / 2
	r.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if at := slices.Index(absent, id); at >= 0 && p.Match >= c.index {
			absent = slices.Delete(absent, at, at+1)
		}
	})
	isNew := func(id uint64) bool { return !r.votes(id) }
	return len(absent) <= mayBeAbsent && !slices.ContainsFunc(absent, isNew)
}

func (c *voterCheck) fail(err error) {
	done := c.done
	*c = voterCheck{}
	if done != nil {
		done(err)
	}
}
