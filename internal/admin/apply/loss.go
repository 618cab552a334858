package apply

import (
	"context"
	"slices"
	"strings"
	"time"

	"ottla/internal/admin/groupadmin"
	"ottla/protocol/config"
)

// topicLoss says why a topic keeps fewer records after a change of its configs, or returns "".
func topicLoss(before, after config.Values) string {
	switch {
	case config.Tiered(before.Override) && !config.Tiered(after.Override):
		return "tiering is turned off"
	case hasTable(before) && !hasTable(after):
		return "the table misses the records that expire while it is off"
	case !config.Compacted(before) && config.Compacted(after):
		return "compaction keeps only the last record of each key"
	case !config.UntilFinished(before.Override) && config.UntilFinished(after.Override):
		return "records are deleted once the queues have finished them"
	}
	for _, name := range []string{"retention.ms", "retention.bytes"} {
		old, limit := retentionLimit(before, name), retentionLimit(after, name)
		if limit >= 0 && (old < 0 || limit < old) {
			return name + " keeps less than before"
		}
	}
	for _, name := range []string{"min.compaction.lag.ms", "delete.retention.ms"} {
		if config.Compacted(after) && after.Int(name) < before.Int(name) {
			return name + " keeps less than before"
		}
	}
	return ""
}

func hasTable(v config.Values) bool { return v.String("ottla.iceberg.mode") != "disabled" }

// retentionLimit is negative if the limit deletes nothing.
func retentionLimit(v config.Values, name string) int64 {
	if config.UntilFinished(v.Override) || !slices.Contains(v.List("cleanup.policy"), "delete") {
		return -1
	}
	return v.Int(name)
}

// queueLoss says why a queue gives up records that it would have delivered or kept as dead letters, or returns "".
func queueLoss(before, after config.Values) string {
	const ttl, ownTTL, action = "ottla.share.ttl.ms", "ottla.share.ttl.enable", "ottla.share.ttl.action"
	const filter, onFailure = "ottla.share.filter", "ottla.share.order.on.failure"
	const limit = "share.delivery.count.limit"
	copies := func(v config.Values) bool { return v.String(deadLetterTopic) != "" && v.Bool(deadLetterCopies) }
	drops := func(v config.Values) bool { return v.String(action) == "drop" || v.String(deadLetterTopic) == "" }
	expires := after.Int(ttl) > 0 || after.Bool(ownTTL)
	shorter := after.Int(ttl) > 0 && (before.Int(ttl) == 0 || after.Int(ttl) < before.Int(ttl))
	sooner := shorter || after.Bool(ownTTL) != before.Bool(ownTTL) // a record's own time can be the longer one
	unblocks := before.String(onFailure) == "block" && after.String(onFailure) != "block"
	switch {
	case before.String(deadLetterTopic) != "" && after.String(deadLetterTopic) == "":
		return "failed records are dropped"
	case copies(before) && !copies(after):
		return "dead letters no longer hold their records"
	case after.String(deadLetterTopic) == "" && (unblocks || after.Int(limit) < before.Int(limit)):
		return "failed records are dropped sooner"
	case expires && drops(after) && (sooner || !drops(before)):
		return "expired records are dropped"
	case after.String(filter) != "" && after.String(filter) != strings.TrimSpace(before.String(filter)):
		return "the queue skips the records that its new filter rejects"
	}
	return ""
}

// firstQueueLoss is for a queue that begins to consume a topic. Under until-finished, a topic without a queue keeps
// everything, and deletes at once what its first queue skips.
func (c *cluster) firstQueueLoss(ctx context.Context, topic string, configs config.Values) (string, error) {
	skips := configs.String(offsetReset) != "earliest" || queueLoss(config.Values{}, configs) != ""
	if _, exists := c.topics[topic]; !exists || !skips {
		return "", nil
	}
	live, err := c.readConfigs(ctx, config.Topic, topic)
	if err != nil || !config.UntilFinished(live.layers.Override) {
		return "", err
	}
	queues, err := c.readQueues(ctx, func(string) bool { return true })
	if err != nil {
		return "", err
	}
	for _, q := range queues {
		if config.IsQueue(q.Configs) && slices.Contains(q.Topics, topic) {
			return "", nil
		}
	}
	anyTime := time.Now().AddDate(100, 0, 0)
	if holds, err := groupadmin.HasRecordsBefore(ctx, c.client, topic, anyTime); err != nil || !holds {
		return "", err
	}
	return "topic " + topic + " deletes the records that its first queue skips", nil
}
