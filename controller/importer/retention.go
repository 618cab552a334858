package importer

import (
	"context"
	"slices"
	"time"

	"ottla/protocol/config"
)

// checkRetention warns about the topics that would lose records to a built-in default, where Kafka
// may have had another value. Without Kafka's file it also chooses the settings that prevent the loss.
func (j *job) checkRetention(context.Context) error {
	now := time.Now()
	for rest := j.replicas; len(rest) > 0; {
		n := len(rest[0].topic.Partitions)
		j.checkTopicRetention(rest[:n], now)
		rest = rest[n:]
	}
	if j.Properties == nil {
		j.warn("without --config, the settings in Kafka's server.properties are not carried over: retention, " +
			"cleanup policy, min.insync.replicas, offsets.retention.minutes and more. " +
			"By default, records are deleted after 7 days")
	}
	return nil
}

func (j *job) checkTopicRetention(partitions []*replica, now time.Time) {
	topic := partitions[0].tp.Topic
	v := config.Values{DynamicDefault: j.configs[clusterResource], Override: j.configs[topicResource(topic)]}
	holds := func(f func(*logScan) bool) bool {
		return slices.ContainsFunc(partitions, func(r *replica) bool { return r.log.end > r.log.start && f(&r.log) })
	}
	if !slices.Contains(v.List("cleanup.policy"), "delete") || !holds(func(*logScan) bool { return true }) {
		return
	}
	ms, bytes := v.Int("retention.ms"), v.Int("retention.bytes")
	expired := func(timestamp int64) bool { return ms >= 0 && timestamp >= 0 && now.UnixMilli()-timestamp > ms }
	if j.Properties != nil {
		// Kafka would have deleted such a segment too, unless it was given a retention outside its file.
		if !v.IsSet("retention.ms") && holds(func(l *logScan) bool { return expired(l.firstSegmentMs) }) {
			j.warn("topic %s would lose records: --config sets no retention, and the topic has segments older "+
				"than the default of 7 days", topic)
		}
		return
	}
	tooOld := holds(func(l *logScan) bool { return expired(l.oldestMs) })
	tooLarge := holds(func(l *logScan) bool { return bytes >= 0 && l.bytes > bytes })
	if !v.IsSet("retention.ms") {
		j.report.Properties["log.retention.ms"] = "-1"
		if tooOld {
			j.warn("topic %s would lose records: some are older than the default retention of 7 days. "+
				"Import with --config, or serve with --set log.retention.ms=-1", topic)
		}
		tooOld = false // the setting above keeps them
	}
	switch {
	case v.IsSet("cleanup.policy"):
	case tooOld || tooLarge:
		j.report.Properties["log.cleanup.policy"] = ""
		j.warn("topic %s would lose records: it is beyond its retention, and the default cleanup policy is "+
			"delete. Import with --config, or serve with --set log.cleanup.policy=", topic)
	case v.IsSet("retention.ms") && ms >= 0 || bytes >= 0:
		j.warn("topic %s will lose records to its own retention: the default cleanup policy is delete. "+
			"If Kafka's server.properties sets another policy, import with --config", topic)
	}
}
