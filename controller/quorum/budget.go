package quorum

import "time"

// readyBytes bounds the entries that one Ready decides and applies. Messages are sent and received only between two
// calls, so a large change could otherwise delay Raft's heartbeats for an election timeout.
const readyBytes = 128 << 10

// budget counts the work of one Ready.
type budget struct {
	bytes          int  // of entries decided and applied
	other          int  // further work, in bytes of entries that take about as long
	workLeft       bool // for the next Ready
	heartbeatsOnly bool // it starts no long decision
}

// resetBudget follows a full and slow Ready with a short one that sends heartbeats. Raft sends them with every fourth
// tick, and a Ready counts as one tick however long it takes, so a few slow ones in a row would start an election.
func (q *Machine) resetBudget(now time.Time) {
	heartbeatsOnly := q.leads && q.budget.workLeft && !q.budget.heartbeatsOnly && now.Sub(q.now) >= tick
	q.now, q.budget = now, budget{heartbeatsOnly: heartbeatsOnly}
	if heartbeatsOnly {
		q.queue.openRound()
		q.queue.requestConfirmation(q.node)
	}
}

// overBudget reports whether further work must wait. No member waits for a node that is alone or still catching up.
func (q *Machine) overBudget() bool {
	return q.budget.bytes+q.budget.other >= readyBytes && q.catchUp.done && !q.Alone()
}

// chargeWalk counts a visit to every partition against the budget.
func (q *Machine) chargeWalk() {
	const partitionsPerByte = 2
	q.budget.other += q.speculative.PartitionCount() / partitionsPerByte
}
