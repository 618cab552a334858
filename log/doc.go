// Package log stores the records of this node's partitions in Apache Kafka's formats. It appends, reads, flushes,
// truncates, rolls, retains, compacts and recovers. DESIGN.md has the files on disk, the invariants and the reasons.
//
// A Log is one partition, and a Store is all logs in the node's log directories. The packages replica and
// controller/raftlog own the logs and give each its Config. This package knows nothing of the cluster.
//
// # How a record becomes durable
//
//  1. Log.Append (append.go) validates the batch. Under Log.mu it assigns the offsets, writes the batch to the active
//     segment (roll.go) and advances the log end offset. The record is now readable. It also survives a process
//     crash, unless AppendOptions.AckAfterFlush lets it wait in memory.
//  2. The log enters the queue of its log directory's flusher (flusher.go). The flusher may wait briefly for more
//     appends (groupcommit.go, gather.go), and then takes all logs that are due into one group commit.
//  3. The group commit copies small appends into the directory's redo log, and syncs that one file (redo.go).
//  4. It syncs the other logs' own files (flush.go). For a new partition it also syncs the partition's directory, and
//     lists it in the manifest (manifest.go).
//  5. It advances each log's durable end offset and calls Observer.Durable. The record now survives a power loss.
//  6. A few seconds later, a goroutine syncs the segments whose records are in the redo log, which can then be
//     overwritten (redo_retire.go). After a crash before that, the next start replays them (redo_replay.go).
//
// The indexes and the producer snapshot of a rolled segment are durable before the records after it. The leader epoch
// checkpoint is durable before the recovery point passes records of a new epoch. The active segment's indexes are
// rebuilt after a crash. Log start offsets become durable within five seconds, and at a clean shutdown.
//
// # Jobs
//
// Log has the state, the appends and the reads. Longer work on one log has a small type of its own: loader (load.go),
// retention (retention.go), compaction (clean.go), logScrub (scrub.go), truncation (truncate.go), move (move.go) and
// sealer (close.go). The files beside the segments belong to snapshotFiles, txnIndexes and arrivalFile.
//
// # Goroutines and locks
//
// Store.Run owns the goroutines. An idle partition has no goroutine, timer or open file, and no directory before its
// first append. Locks are taken in this order, and the alternatives of an "or" are never held together:
//
//  1. flusher.commitLock or scheduler.inTurn
//  2. Log.ioLock, then redoLog.writeLock, checkpoints.lock or manifest.lock
//  3. Log.mu or Store.mu, then one of the other mutexes
//
// The locks of the first two lines are held across disk I/O. The mutexes are not held across a flush.
package log
