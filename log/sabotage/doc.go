// Package sabotage plants the bugs that the crash suites must find. A build with the tag "sabotage" has the one that the environment variable OTTLA_SABOTAGE
// names; in every other build On is false and the compiler drops what stands behind it.
//
// It does no I/O and knows nothing of ours. Each bug is one line where the right thing is done: see who calls On.
package sabotage

// Bug is a planted bug, by the name that OTTLA_SABOTAGE gives it.
type Bug string

const (
	// SkipFsync: a flush says that records are durable without having synced their file.
	SkipFsync Bug = "skip-fsync"
	// AckEarly: the durable end moves on, and is told, before the flush.
	AckEarly Bug = "ack-early"
	// SkipDirSync: a flush does not sync the directories whose names are new.
	SkipDirSync Bug = "skip-dir-sync"
	// SkipContentBarrier: a burst renames its files, and acknowledges its records, without having synced them.
	SkipContentBarrier Bug = "skip-content-barrier"
	// SkipNameBarrier: a burst does not sync the names that it has given to its files.
	SkipNameBarrier Bug = "skip-name-barrier"
	// SkipRetireBarrier: a generation of the redo log with many logs ends without a sync of their files.
	SkipRetireBarrier Bug = "skip-retire-barrier"
	// TrustIndex: recovery leaves the indexes as the crash has left them.
	TrustIndex Bug = "trust-index"
	// AcceptTorn: recovery takes a batch whose CRC is wrong.
	AcceptTorn Bug = "accept-torn"
	// KeepRedo: the redo log is not told that files are replaced, and puts back what was cut.
	KeepRedo Bug = "keep-redo"
	// EndLapEarly: a generation of the redo log is overwritten before its records are durable in their own files.
	EndLapEarly Bug = "end-lap-early"
	// ForgetProducers: a log is loaded without its duplicate window.
	ForgetProducers Bug = "forget-producers"
	// LoseAborted: a flush does not sync the index of aborted transactions, which the producer snapshot behind it stands for.
	LoseAborted Bug = "lose-aborted"
	// ReadOpen: the last stable offset does not wait for the transactions that are open.
	ReadOpen Bug = "read-open"
	// ForgetLocalStart: local retention deletes segments although the local start offset is not checkpointed.
	ForgetLocalStart Bug = "forget-local-start"
	// RestartEarly: a restart at the tiered end changes the log's files before its intent file is durable.
	RestartEarly Bug = "restart-early"
)

// Bugs of compaction, which histories of compacted logs are to find.
const (
	// KeepAborted: the cleaner takes the records of aborted transactions for those of committed ones.
	KeepAborted Bug = "keep-aborted"
	// EarlyTombstones: a tombstone goes with the first cleaning, however many consumers have not seen it.
	EarlyTombstones Bug = "early-tombstones"
)

// MarkerTwice: a marker that comes a second time ends the producer's next transaction. The cluster's simulator finds it: see replica/sabotage.
const MarkerTwice Bug = "marker-twice"

// ForgetAtFailover: a log whose broker begins to lead has no duplicate window. Only replicas can notice: see replica/sabotage.
const ForgetAtFailover Bug = "forget-at-failover"

// Bugs lists all that a log alone can be caught at.
var Bugs = []Bug{
	SkipFsync, AckEarly, SkipDirSync, TrustIndex, AcceptTorn, KeepRedo, EndLapEarly, ForgetProducers, LoseAborted,
	ReadOpen, ForgetLocalStart, RestartEarly, SkipContentBarrier, SkipNameBarrier, SkipRetireBarrier,
}

// Compaction lists those of the cleaner.
var Compaction = []Bug{KeepAborted, EarlyTombstones}
