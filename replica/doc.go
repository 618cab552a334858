// Package replica leads and follows this broker's partitions. It decides who may append and read and which records
// are committed, and proposes ISR changes. DESIGN.md has the picture and the reasons.
//
// One Manager follows the metadata, and has a Partition for each local replica. A record with acks=all goes like this:
//
//  1. Partition.Append (append.go) appends it to the leader's log, and requests a flush.
//  2. Without waiting for that flush, the leader sends it to each follower (subscription_response.go). Followers
//     fetch with ottla's own Replicate request, not with Kafka's Fetch.
//  3. A follower appends and flushes it, and then fetches from the next offset (follower.go).
//  4. The leader records that offset (leader_fetch.go), and its own flush (observer.go).
//  5. The high watermark passes the record once all in-sync replicas have it (isr.go, high_watermark.go). That wakes
//     the producer's request, and the consumers'.
//
// A topic with ottla.durability=memory skips the flushes.
//
// A follower leaves the ISR in these ways. Each takes effect when the leader applies the metadata.
//
//   - The leader proposes it if the follower lags, or fetches below the high watermark (isrState.propose).
//   - The controller removes it if its broker is fenced, shuts down, restarts or loses a disk. That is the usual way,
//     and faster (controller/decide/leadership.go).
//   - The controller removes it if its broker is alive but unfit, such as much slower than its peers, and the ISR can
//     spare it (controller/decide/move_leaders.go).
//   - Its broker finds the replica corrupt, and has the controller discard it (controller/decide/corrupt_replica.go).
//   - A reassignment takes the replica away.
//
// Manager.Run owns the package's goroutines, and no partition has one. Manager.Apply runs on the controller's
// goroutine, and a Partition's methods on those of the clients' connections. Partition.mu is never held across I/O.
package replica
