package scan

import (
	"math"

	"ottla/group/share/queue"
	"ottla/protocol/config"
)

var backoffModes = map[string]queue.BackoffMode{
	"off": queue.BackoffOff, "fixed": queue.BackoffFixed, "exponential": queue.BackoffExponential,
}

// Settings reads a share group's settings; v.Override holds the group's configs. The caller clears
// DeadLetters if share.version does not allow them. Settings parses the filter to check it, so call it
// when the configs change, not for each fetch.
func Settings(v config.Values) queue.Settings {
	limit := v.Int("share.delivery.count.limit")
	s := queue.Settings{
		LockDurationMs: v.Int("share.record.lock.duration.ms"),
		DeliveryLimit:  int16(min(limit, math.MaxInt16)),
		MaxLocks:       int(v.Int("share.partition.max.record.locks")),
		Renew:          v.Bool("share.renew.acknowledge.enable"),
		ReadCommitted:  v.String("share.isolation.level") == "read_committed",
		DeadLetters:    v.String("errors.deadletterqueue.topic.name") != "",

		DelayHeaders: v.Bool("ottla.share.delay.enable"),
		DelayMs:      v.Int("ottla.share.delay.ms"),
		DelayMaxMs:   v.Int("ottla.share.delay.max.ms"),

		TTLHeaders:  v.Bool("ottla.share.ttl.enable"),
		TTLMs:       v.Int("ottla.share.ttl.ms"),
		DropExpired: v.String("ottla.share.ttl.action") == "drop",

		Backoff:      backoffModes[v.String("share.release.backoff.mode")],
		BackoffMs:    v.Int("share.release.backoff.ms"),
		BackoffMaxMs: v.Int("share.release.backoff.max.ms"),

		Priority: v.Bool("ottla.share.priority.enable"),
		AgingMs:  v.Int("ottla.share.priority.aging.ms"),

		KeyOrder:       v.String("ottla.share.order") == "key",
		BlockOnFailure: v.String("ottla.share.order.on.failure") == "block",

		Filter: v.String("ottla.share.filter"),
	}
	earlier, _ := config.ParseEarlierDelays(v.String(config.SQSEarlierDelays)) // String hides an invalid value
	for _, d := range earlier {
		s.EarlierDelays = s.EarlierDelays.With(d.UntilMs, d.DelayMs)
	}
	_, s.LeasesAreLocks = v.Override["share.partition.max.record.locks"]
	if config.IsQueue(v.Override) {
		s.RecordLimit, s.NoDeliveryLimit = true, limit > math.MaxInt16
		s.LongHolds = s.LockDurationMs > v.Int("group.share.max.record.lock.duration.ms") ||
			limit > v.Int("group.share.max.delivery.count.limit")
	}
	if s.BackoffMaxMs > 0 { // the default maximum must not shorten a backoff that the group sets
		s.BackoffMaxMs = max(s.BackoffMaxMs, s.BackoffMs)
	}
	return s
}
