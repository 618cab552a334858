package config

import (
	"strings"
)

// DescribedReadOnly reports whether responses mark a config as read-only.
//
// A topic config is marked if Kafka may refuse it, although it can be changed here. MirrorMaker 2
// skips read-only configs, and one config that Kafka refuses would cost the copy all the others.
// Terraform, Strimzi and kafka-configs go by the source and ignore the mark, so they see no drift.
func (v Values) DescribedReadOnly(d *Definition) bool {
	if d.Scope != Topic {
		return d.Scope == Broker && d.Mode == ReadOnly
	}
	if strings.HasPrefix(d.Name, "ottla.") || strings.HasPrefix(d.Name, "confluent.") || d.Name == DisklessEnable {
		return true
	}
	value, _ := v.Value(d)
	// Kafka needs a plugin for tiering and never tiers a compacted topic, and older releases lack most of its configs.
	// Queues set the other config unasked, and only the newest Kafka knows it.
	if strings.HasPrefix(d.Name, "remote.") || d.Name == "errors.deadletterqueue.group.enable" {
		return !strings.EqualFold(trim(value), d.Default)
	}
	return OnlyInKafka3(d.Name, value)
}
