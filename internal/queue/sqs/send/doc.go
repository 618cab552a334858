// Package send writes the messages of the SQS API to their topic, and deduplicates those of FIFO queues.
//
// The node that has the HTTP request chooses the partitions (partition.go) and passes each one's messages to
// its leader (sender.go, wire.go). The leader stamps them with its own clock, which also ends their delays,
// appends them as one batch under the rules of Produce, and waits for the high watermark (leader.go). All
// this runs on the caller's goroutine; concurrent calls share the log's syncs. For a diskless topic the
// leader uploads the batch first, and appends its pointer.
//
// A message is sent again only if that cannot duplicate it: no leader has appended it, or it has a
// deduplication id. Otherwise it fails with REQUEST_TIMED_OUT, which means that its outcome is unknown.
//
// # Deduplication
//
// The sending node hashes a deduplication id with its scope into a fingerprint, which the record keeps as a header
// (fingerprint.go). The scope includes the queue's name and the times of its creation and last purge, so no leader
// takes a message for a duplicate of one that was purged, or sent to another queue.
//
// A partition's window (window.go) maps the fingerprints of the last 5 minutes to the first message that
// had each, its original. The window is only a cache of the log, valid for one leadership:
//
//	window = the originals in [now - 5 minutes, log end offset)
//
// The window's lock is held from the lookup to the append, but not during the wait for the high watermark. So
// an original may be uncommitted, and its duplicate waits for the same offset. The first send of a leadership
// reads the window from the log (rebuild.go). While that fails, as on a corrupt batch, the partition takes no
// message with a deduplication id. Records that retention or compaction has removed are lost to a new leader.
//
// All windows share one budget of ids (windows.go). As it runs out, new ids are throttled, first in the
// largest window.
package send
