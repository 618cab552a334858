// Package sabotage names the bugs of replication that the simulator must find (integration/sim). They are planted as those of the log are: see log/sabotage.
package sabotage

import "ottla/log/sabotage"

// Bug is a planted bug, by the name that OTTLA_SABOTAGE gives it.
type Bug = sabotage.Bug

// On tells whether the bug is planted in this process.
func On(b Bug) bool { return sabotage.On(b) }

const (
	// AckUnreplicated: the high watermark goes by the leader alone.
	AckUnreplicated Bug = "ack-unreplicated"
	// CutToHighWatermark: who begins to follow cuts its log at the high watermark that it knows (Kafka before KIP-101).
	CutToHighWatermark Bug = "cut-to-high-watermark"
	// IgnoreEpochs: a leader takes a follower's log for a prefix of its own whatever epochs it has.
	IgnoreEpochs Bug = "ignore-epochs"
	// JoinWithoutEpoch: a replica is proposed for the in-sync set whatever process it has by now (before KIP-903).
	JoinWithoutEpoch Bug = "join-without-epoch"
	// ReadUncommitted: readers get what is past the high watermark.
	ReadUncommitted Bug = "read-uncommitted"
	// VouchUnflushed: a follower promises what its disk does not have.
	VouchUnflushed Bug = "vouch-unflushed"
	// AckFetchedAhead: a follower acknowledges records that it has fetched ahead of its flush.
	AckFetchedAhead Bug = "ack-fetched-ahead"
	// HighWatermarkFalls: it goes back to a replica that is heard of and has less, in sync or not.
	HighWatermarkFalls Bug = "high-watermark-falls"
	// CountProposed: the in-sync set that was proposed counts before it is committed, and the committed one does not.
	CountProposed Bug = "count-proposed"
	// KeepOldVouches: what a follower has promised to an earlier leadership counts in the next, whatever it has cut off since.
	KeepOldVouches Bug = "keep-old-vouches"
	// ForgetAtFailover: a new leader has no duplicate window.
	ForgetAtFailover = sabotage.ForgetAtFailover
	// MarkerTwice: a marker that comes a second time ends the producer's next transaction.
	MarkerTwice = sabotage.MarkerTwice
)

// Bugs lists all of them.
var Bugs = []Bug{
	AckUnreplicated, CutToHighWatermark, IgnoreEpochs, JoinWithoutEpoch, ReadUncommitted, VouchUnflushed,
	ForgetAtFailover, HighWatermarkFalls, CountProposed, KeepOldVouches, MarkerTwice, AckFetchedAhead,
}

// AcceptExpiredPointers lets a leader append pointers of any storage epoch. Only diskless topics show it.
const AcceptExpiredPointers Bug = "accept-expired-pointers"
