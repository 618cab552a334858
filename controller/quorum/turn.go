package quorum

import "time"

// turnBytes is how much one Ready decides and applies of what it could, in bytes of entries. What it sends is sent when it returns, and what others say is heard between two of them: a change
// of many thousand partitions, or many of them at once, must not keep heartbeats and their answers for as long as an election timeout, or the leader loses its place over it.
const turnBytes = 128 << 10

// turn is what one Ready has done.
type turn struct {
	bytes int  // of entries decided and applied
	other int  // further work, in bytes of entries that take about as long
	rest  bool // something was left for the next one
	brief bool // it starts no long decision
}

// beginTurn follows a full and slow turn with a brief one that sends heartbeats. Raft sends them with every fourth
// tick, and a turn counts as one tick however long it takes, so a few such turns in a row would start an election.
func (q *Machine) beginTurn(now time.Time) {
	brief := q.leads && q.turn.rest && !q.turn.brief && now.Sub(q.now) >= Tick
	q.now, q.turn = now, turn{brief: brief}
	if brief {
		q.round++
		q.roundOpen = true
		q.askConfirmation()
	}
}

// tired tells whether the rest is for the next Ready. Nobody waits for a node that is alone, nor for one that has not caught up since its start.
func (q *Machine) tired() bool {
	return q.turn.bytes+q.turn.other >= turnBytes && q.catchUp.done && !q.Alone()
}

// chargeWalk counts a visit to every partition as work of this turn.
func (q *Machine) chargeWalk() {
	const partitionsPerByte = 2
	q.turn.other += q.speculative.PartitionCount() / partitionsPerByte
}
