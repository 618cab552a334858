// Package replica leads and follows this broker's partitions. It decides who may append and read, which replicas are
// in sync, and which records are committed. DESIGN.md has the picture and the reasons.
//
// One Manager follows the metadata, and has a Partition for each local replica. A record with acks=all goes like this:
//
//  1. Partition.Append (append.go) appends it to the leader's log, and requests a flush.
//  2. The leader sends it to each follower (subscription_response.go).
//  3. A follower appends and flushes it, and then fetches from the next offset (follower.go).
//  4. The leader records that offset (leader_fetch.go), and its own flush (observer.go).
//  5. The high watermark passes the record once all in-sync replicas have it (isr.go, high_watermark.go). That wakes
//     the producer's request, and the consumers'.
//
// A topic with ottla.durability=memory skips the flushes.
//
// Manager.Run owns the package's goroutines, and no partition has one. Manager.Apply runs on the controller's
// goroutine, and a Partition's methods on those of the clients' connections. Partition.mu is never held across I/O.
package replica
