// Package compact cleans the closed segments of a log by key: of every key the last record stays (Kafka's LogCleaner).
//
// A cleaning is two reads. Build notes the last offset of each key in the dirty section (the segments
// that no cleaning has seen yet), as far as memory goes. Pass then copies the segments from the log's
// first one on into drafts, group by group, without the records that the map knows a later one for.
// Records keep their offsets, and batches their first and last offset. Offsets then have gaps, inside
// segments and between them, and a segment may be empty.
//
// Tombstones (a key, no value) are removed in two steps (KIP-534): the first cleaning that keeps one writes the time from which it may go into its batch, a later one removes it.
//
// Transactions count by their outcome (outcomes.go): all of them have ended where it works. Batches of those that were aborted go; a marker goes like a tombstone once no batch of its transaction is left. The last batch of a
// producer that the log remembers stays, without records if need be, since it holds the producer's sequence or epoch.
//
// The package decides which records stay and knows no log: which segments are cleaned, when, and how the result takes their place is the log's. It starts no goroutine and keeps
// nothing durable. Start reading at Pass.Clean.
package compact
