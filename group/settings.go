package group

import (
	"math"
	"time"

	"ottla/protocol/config"
)

// Settings are what the broker's configuration says of groups.
type Settings struct {
	InitialRebalanceDelay  time.Duration // group.initial.rebalance.delay.ms
	MinSession, MaxSession time.Duration // group.min.session.timeout.ms, group.max.session.timeout.ms
	MaxSize                int           // group.max.size
	MaxMetadata            int           // offset.metadata.max.bytes
	Retention              time.Duration // offsets.retention.minutes
	Linger                 time.Duration // group.coordinator.append.linger.ms; negative: up to the runtime
	RetentionCheck         time.Duration // offsets.retention.check.interval.ms
	// RetentionSet says that the operator has set offsets.retention.minutes. Offsets then expire as in Kafka, even
	// while they point at a record.
	RetentionSet bool
}

// SettingsOf reads a configuration.
func SettingsOf(v config.Values) Settings {
	minutes := min(v.Int("offsets.retention.minutes"), int64(config.Forever/time.Minute))
	return Settings{
		InitialRebalanceDelay: v.Millis("group.initial.rebalance.delay.ms"),
		MinSession:            v.Millis("group.min.session.timeout.ms"),
		MaxSession:            v.Millis("group.max.session.timeout.ms"),
		Linger:                v.Millis("group.coordinator.append.linger.ms"),
		MaxSize:               int(v.Int("group.max.size")),
		MaxMetadata:           int(min(v.Int("offset.metadata.max.bytes"), math.MaxInt16)),
		Retention:             time.Duration(minutes) * time.Minute,
		RetentionCheck:        v.Millis("offsets.retention.check.interval.ms"),
		RetentionSet:          v.IsSet("offsets.retention.minutes"),
	}
}
