// Package copier copies the records of the mirrored partitions that this broker leads.
//
// # Lanes
//
// Each broker of the source is read over three connections, called lanes, with a goroutine each:
//
//	tail    long polls, in a fetch session, for the partitions that are level with the source
//	bulk    large fetches for the partitions that catch up, paced, and the longest unserved first
//	prompt  short fetches: checks, and level partitions until the tail's next poll includes them
//
// So new records wait neither for a catch-up nor for a poll that began without their partition. Two lanes may ask
// for the same records; the later reply no longer fits the partition's cursor, and is dropped. A lane holds one
// response at a time.
//
// # Divergence
//
// The log here has this cluster's leader epochs, so they say nothing about the source. When a leadership begins,
// and after any error of the source, a partition gets its route from fresh metadata, which also shows the cluster
// id and the topic id. Then it fetches its last batch again and compares. Only then does it append, or follow the
// source's log start. Every fetch names the source's leader epoch, so every election there leads to that check.
// Where compaction or retention has removed the batch, the source's epoch of it decides (KIP-320), if this
// leadership has seen it and the source has Fetch v12. Without topic ids, a log start beyond the copy's end deletes
// records here only if the source has answered throughout, with no error and no silence of 30 seconds. If
// there is no batch to compare on one side, and nothing else vouches for the source, the copy goes on with a warning.
//
// A stop is final. Different committed records stop a partition at once. What a stale broker could also say, such
// as a shorter log or a missing topic, must be said for 30 seconds in which no fetch succeeds. A missing topic does
// not count for 10 minutes after an outage of the source, and a low high watermark never does.
//
// # Files
//
//	cursor.go, batches.go, route.go   the decisions about one partition; pure
//	compare.go, legacy.go             the check of the last batch; messages of format 0 and 1
//	meter.go                          lag and rates; pure
//	partition.go, progress.go         carry the decisions out on the log, and report
//	diskless.go                       uploads for diskless topics, beside the lanes
//	markers.go, warnings.go           what the source has removed before it was copied
//	lane.go, session.go               fetching
//	sizes.go, pacer.go                how much, and how often
//	copier.go, router.go, notices.go  follow the metadata of both clusters, submit stops, and log
package copier
