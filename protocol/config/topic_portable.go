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
	switch d.Name {
	case "remote.storage.enable", // Kafka needs a plugin for it, and never tiers a compacted topic
		"errors.deadletterqueue.group.enable": // queues set it unasked, and only the newest Kafka knows it
		return strings.EqualFold(trim(value), "true")
	}
	return OnlyInKafka3(d.Name, value)
}
