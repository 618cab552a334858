// Package log stores the records of this node's partitions in Apache Kafka's formats: append, read,
// flush, truncate, roll, retain, compact and recover.
//
// A Log is one partition, and a Store is all logs in the node's log directories. The packages
// replica and controller/raftlog own the logs and give each its Config; this package knows nothing
// of the cluster. DESIGN.md describes the design and lists the files on disk.
//
// # What is durable when
//
// Append returns once the records are readable. They are then in the page cache and survive a
// process crash, unless the append is Awaited: such records may wait in memory until their flush.
// A flush makes records survive a power loss and reports that through Observer.Durable. It syncs
// either the segment or, for small appends, the directory's redo log, which is replayed into the
// segments after a crash. For a new partition the flush also covers the partition's directory and
// its entry in the manifest.
//
// The indexes and the producer snapshot of a rolled segment are durable before the records after it
// count as durable. The leader epoch checkpoint is durable before the recovery point passes records
// of a new epoch. The active segment's indexes are not durable and are rebuilt after a crash. Log
// start offsets become durable within five seconds, and at a clean shutdown.
//
// # Goroutines
//
// Store.Run starts seven goroutines per log directory and seven per store. An idle partition has no
// goroutine, timer or open file, and no directory before its first append.
//
// # Locks
//
// Locks are taken in this order. Locks on one line are never held together.
//
//  1. flusher.turn, a turn from the scheduler
//  2. Log.turn
//  3. redoLog.turn, directory.checkpointTurn, directory.manifestTurn
//  4. Log.mu, Store.mu
//  5. directory.mu, flusher.mu, scheduler.mu, logQueue.mu, removals.mu, recent.mu
//
// The five named turn are semaphores ("tokens") that are held across disk I/O. The mutexes
// are not held across a flush. Log.mu orders appends and is held across the write to the page
// cache. Log.turn belongs to the goroutine that loads, syncs or replaces the log's files; the
// flusher skips a log whose semaphore is taken and returns to it later.
//
// Start reading at log.go, then append.go, read.go, flusher.go, redo.go, load.go and store.go.
package log
