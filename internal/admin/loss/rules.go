// Package loss knows which changes can lose records, and counts those that a change would delete at once.
//
// The Of functions are the rules, by which "ottla apply" refuses a change. The Forecast functions apply them to the
// records that exist now, for the CLI and the console to ask first. A forecast is a list of sentences, which is empty
// if nothing would be lost. It never fails, since a user who may make a change need not have the right to count.
package loss

import (
	"slices"
	"strings"

	"ottla/internal/base/marker"
	"ottla/internal/base/tableconfig"
	"ottla/protocol/config"
)

const (
	deadLetterTopic  = "errors.deadletterqueue.topic.name"
	deadLetterCopies = "errors.deadletterqueue.copy.record.enable"
	keepsLess        = " keeps less than before"
)

// selection says which records of a partition are at risk.
type selection int

const (
	olderThanLimit selection = iota
	beyondSizeLimit
	onlyInStore
	finishedByQueues
	everyRecord
	tableRows // which are not counted
)

// cause is one reason why a topic keeps fewer records.
type cause struct {
	reason  string
	selects selection
	limit   int64 // milliseconds or bytes; a negative one selects nothing
}

// OfTopic says why a topic keeps fewer records after a change of its configs, or returns "".
func OfTopic(before, after config.Values) string {
	if causes := topicCauses(before, after); len(causes) > 0 {
		return causes[0].reason
	}
	return ""
}

func topicCauses(before, after config.Values) (causes []cause) {
	add := func(applies bool, reason string, selects selection, limit int64) {
		if applies {
			causes = append(causes, cause{reason, selects, limit})
		}
	}
	shrinks := func(name string) bool {
		old, limit := retentionLimit(before, name), retentionLimit(after, name)
		return limit >= 0 && (old < 0 || limit < old)
	}
	maxAge, maxSize := retentionLimit(after, "retention.ms"), retentionLimit(after, "retention.bytes")
	add(config.Tiered(before.Override) && !config.Tiered(after.Override), "tiering is turned off", onlyInStore, 0)
	add(hasTable(before) && !hasTable(after),
		"the table misses the records that expire while it is off", olderThanLimit, maxAge)
	add(!config.Compacted(before) && config.Compacted(after),
		"compaction keeps only the last record of each key", everyRecord, 0)
	add(!config.UntilFinished(before.Override) && config.UntilFinished(after.Override),
		"records are deleted once the queues have finished them", finishedByQueues, 0)
	add(shrinks("retention.ms"), "retention.ms"+keepsLess, olderThanLimit, maxAge)
	add(shrinks("retention.bytes"), "retention.bytes"+keepsLess, beyondSizeLimit, maxSize)
	oldAge, rowAge := before.Int(tableconfig.RetentionMs), after.Int(tableconfig.RetentionMs)
	add(rowAge >= 0 && (oldAge < 0 || rowAge < oldAge), tableconfig.RetentionMs+keepsLess, tableRows, rowAge)
	for _, name := range []string{"min.compaction.lag.ms", "delete.retention.ms"} {
		add(config.Compacted(after) && isLowered(name, before, after), name+keepsLess, olderThanLimit, after.Int(name))
	}
	return causes
}

// mayMatter is true for every topic or broker config that the rules read. Other changes need no request.
func mayMatter(name string) bool {
	parts := []string{"retention", "cleanup.policy", "compaction.lag", "remote.storage.enable", "iceberg.mode", "trash"}
	return name == config.RecoveryIncomplete ||
		slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(name, part) })
}

func hasTable(v config.Values) bool { return v.String("ottla.iceberg.mode") != "disabled" }

// retentionLimit is negative if the limit deletes nothing.
func retentionLimit(v config.Values, name string) int64 {
	if config.UntilFinished(v.Override) || !slices.Contains(v.List("cleanup.policy"), "delete") {
		return -1
	}
	return v.Int(name)
}

// OfTrash says why the trash keeps less after a change of a broker's configs, or returns "".
func OfTrash(before, after config.Values) string {
	if isLowered(marker.TrashMs, before, after) {
		return marker.TrashMs + keepsLess
	}
	return ""
}

func dismissesRecovery(before, after config.Values) bool {
	return before.IsSet(config.RecoveryIncomplete) && !after.IsSet(config.RecoveryIncomplete)
}

func isLowered(name string, before, after config.Values) bool {
	return after.Int(name) < before.Int(name)
}

// OfQueue says why a queue gives up records that it would have delivered or kept as dead letters, or returns "".
func OfQueue(before, after config.Values) string {
	const onFailure, limit = "ottla.share.order.on.failure", "share.delivery.count.limit"
	copies := func(v config.Values) bool { return v.String(deadLetterTopic) != "" && v.Bool(deadLetterCopies) }
	unblocks := before.String(onFailure) == "block" && after.String(onFailure) != "block"
	switch {
	case before.String(deadLetterTopic) != "" && after.String(deadLetterTopic) == "":
		return "failed records are dropped"
	case copies(before) && !copies(after):
		return "dead letters no longer hold their records"
	case after.String(deadLetterTopic) == "" && (unblocks || after.Int(limit) < before.Int(limit)):
		return "failed records are dropped sooner"
	}
	return ofBacklog(before, after)
}

// ofBacklog is the part of OfQueue that takes records which no consumer has seen.
func ofBacklog(before, after config.Values) string {
	const ttl, ownTTL, action = "ottla.share.ttl.ms", "ottla.share.ttl.enable", "ottla.share.ttl.action"
	const filter = "ottla.share.filter"
	drops := func(v config.Values) bool { return v.String(action) == "drop" || v.String(deadLetterTopic) == "" }
	expires := after.Int(ttl) > 0 || after.Bool(ownTTL)
	shorter := after.Int(ttl) > 0 && (before.Int(ttl) == 0 || after.Int(ttl) < before.Int(ttl))
	sooner := shorter || after.Bool(ownTTL) != before.Bool(ownTTL) // a record's own time can be the longer one
	switch {
	case expires && drops(after) && (sooner || !drops(before)):
		return "expired records are dropped"
	case after.String(filter) != "" && after.String(filter) != strings.TrimSpace(before.String(filter)):
		return "the queue skips the records that its new filter rejects"
	}
	return ""
}

// Skips reports whether a new queue may leave out records that its topic already holds.
func Skips(queue config.Values) bool {
	const ownTTL = "ottla.share.ttl.enable" // a record that expires by its own header is not left out
	plain := config.Values{Override: map[string]string{ownTTL: queue.String(ownTTL)}}
	return queue.String("share.auto.offset.reset") != "earliest" || OfQueue(plain, queue) != ""
}
