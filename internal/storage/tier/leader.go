// Package tier does a leader's work for its tiered partitions: it uploads records, applies
// retention and compaction to the bucket, and serves the reads below the local start offset.
package tier

import (
	"ottla/log"
	"ottla/protocol"
)

// Leader is a tiered partition during one leadership of this broker. Once that is over, the methods
// that can fail do.
type Leader interface {
	// Log returns the replica's log, which the caller only reads. It may hold the records of a
	// later leadership, so the caller checks Offsets after it has read.
	Log() *log.Log
	// Offsets tells where the partition stands. It loads the log if necessary. While the leadership
	// is held, it fails with LEADER_NOT_AVAILABLE.
	Offsets() (log.Offsets, error)
	// Confirm ends the hold of a leadership that might lack records of the bucket. If restart is
	// not nil, the log is replaced first, which fails if the leadership is not held. It then
	// appends the markers, before any client can write.
	Confirm(restart *log.Restart, markers []log.TransactionEnd) error
	// Rebuild lets change truncate, replace or extend the log of a held leadership, which stays held.
	Rebuild(change func(*log.Log) error) error
	// Announce tells the log and the followers what the bucket has.
	Announce(log.TierState) error
	// AdvanceLogStart raises the log start offset, here and on the followers.
	AdvanceLogStart(to protocol.Offset) error
}
