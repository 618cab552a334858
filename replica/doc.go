// Package replica implements partition leadership and replication on this broker: who may append and
// read, which replicas are in sync, and how far records are committed.
//
// It sits between the request handlers, which use it through an interface of their own, and package
// log. One Manager follows the metadata image. One Partition per local replica holds its leadership,
// ISR and high watermark. DESIGN.md describes the design.
//
// Manager.Run owns the package's goroutines: its own, one for moves between log directories, and
// those of the connections to leaders. No partition has one. Manager.Apply runs on the controller's
// goroutine, a Partition's methods on those of client connections, and durability is reported by
// the goroutine that flushed the log.
//
// The only durable state is the high watermark checkpoint, a lower bound that Run writes
// periodically. A record is committed, and visible to consumers, once it is below the high
// watermark: on the disk of every in-sync replica, or in the page cache of each for a topic with
// ottla.durability=memory.
//
// A partition's mutex is never held across I/O. Start reading at partition.go, then insync.go and
// manager.go.
package replica
