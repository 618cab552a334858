package quorum

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"ottla/controller/sabotage"
	"ottla/protocol"
)

// rollCall comes before a change of the voters: those who are to vote take an entry that was written after they were chosen. Any other sign of life may be older than the end of a disk, and a
// cluster that gives its majority to disks that are no more stands still for good.
type rollCall struct {
	changes []Change
	done    func(error) // nil: there is none
	index   uint64      // of the entry
	until   uint64      // tick
}

// rollCallTicks is how long it may take: as long as a learner may be silent that is to vote.
const rollCallTicks = uint64(promotableSilence / Tick)

// errAbsent is as passing as a voter that is not ready yet.
var errAbsent = protocol.Errorf(kerr.RequestTimedOut, "Request timed out waiting for the new voters to respond")

// callRoll writes that entry.
func (q *Machine) callRoll(changes []Change, done func(error)) error {
	if err := q.propose(pending{}, nil); err != nil {
		return err
	}
	q.roll = rollCall{changes, done, q.lastIndex, q.ticks + rollCallTicks}
	return nil
}

// endRollCall proposes the change when everybody is there who is needed, and gives it up when that takes too long.
func (q *Machine) endRollCall() {
	switch changes, done := q.roll.changes, q.roll.done; {
	case done == nil:
	case q.allPresent(), sabotage.On(sabotage.EmptiedNodeVotes) && !q.knowsVoters() && q.applied >= q.roll.index:
		q.roll = rollCall{}
		if err := q.proposeChange(changes, done); err != nil {
			done(err)
		}
	case q.ticks >= q.roll.until:
		q.dismiss(errAbsent)
	}
}

// knowsVoters tells whether every voter is registered, which one whose disk was replaced is not.
func (q *Machine) knowsVoters() bool {
	return (&roster{Status: q.Status(), controllers: q.controllers()}).knowsVoters()
}

// allPresent tells whether every new voter has the entry, and a majority of all that there will be.
func (q *Machine) allPresent() bool {
	var present []uint64
	q.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.Match >= q.roll.index {
			present = append(present, id)
		}
	})
	voters := votersAfter(q.conf, q.roll.changes)
	absent := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return slices.Contains(present, id) })
	return len(absent) <= (len(voters)-1)/2 && !slices.ContainsFunc(absent, func(id uint64) bool { return !slices.Contains(q.conf.GetVoters(), id) })
}

// dismiss gives the change up.
func (q *Machine) dismiss(err error) {
	done := q.roll.done
	if q.roll = (rollCall{}); done != nil {
		done(err)
	}
}
