// Package forward decides what becomes of a produce to a mirrored topic: it is refused, sent on to the source,
// or held until a promotion ends.
//
// # Acknowledgement
//
// A batch goes to the source's leader with its producer id and sequence, and with acks=all. It is acknowledged
// once the copier has brought it back and it is committed here. The offset alone proves nothing, because a source
// that has truncated hands out offsets again, so the stored header is compared as well.
//
// # Order
//
// A stream is the batches of one producer for one partition. It has one batch at the source at a time, and sends
// the next without waiting for the copy. Different streams share requests and run in parallel.
//
// Kafka accepts any first sequence from a producer that it does not know, so its check is not enough. An
// idempotent batch is sent only if it follows the local log, or a batch of its stream that the source has
// accepted. The local log has every acknowledged batch, and remembers where a new producer must begin
// (Log.Expect). So the order also holds when the forwarder is replaced, and when appends become local.
//
// A batch without a producer id is resent only if the source cannot have appended it. If it fails with an error
// that clients retry, so do the batches queued behind it. One that arrives afterwards cannot be told from the
// retry, as in Kafka.
//
// Planned events therefore fail no batch that the source may have. A Forwarder outlives the alterations of its
// mirror, a broker that stops drains it first, and a former leader has its successor confirm the copy.
//
// # Promotion
//
// Batches are admitted under the lock that Busy takes, and only while the image says Forwarding. Later ones hold
// up their connection, so they keep their order without being copied.
//
// # Files
//
//	forwarder.go   the state of the partitions, and its lifetime
//	admit.go       refusing, holding or queueing, on the connection's goroutine
//	budget.go      the bound on memory
//	delivery.go    one batch's way to the source and back, on its own goroutine
//	read_back.go   waiting for the copy, here or at the next leader
//	gaps.go        when a producer is told of a gap in its sequences
//	outcome.go     what the source's answers mean
//	routes.go      the source's leaders
//	broker.go      requests and connections to one of them
//	ledger.go      which of the source's offsets other producers have written
package forward
