package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Caveats has a sentence for each value of an applied broker config that is not in force as it is
// written. They are not errors: a cluster may have been running with these values.
func Caveats(v Values) []string {
	var notes []string
	note := func(applies bool, format string, args ...any) {
		if applies {
			notes = append(notes, fmt.Sprintf(format, args...))
		}
	}
	// These are not typed reads: a report about a config is not a use of it.
	value := func(name string) string {
		text, _ := v.Value(Lookup(Broker, name))
		return strings.TrimSpace(text)
	}
	number := func(name string) int64 { return parseInt(name, value(name)) }

	hosts, err := HostLimits(value(overridesName))
	note(err != nil, "%v; such entries have no effect", err)
	note(number("max.connections") == 0, "max.connections=0 has no effect: it would lock out every client")
	note(number(perIPName) == 0 && len(hosts) == 0,
		"%s=0 has no effect without %s: it would lock out every client", perIPName, overridesName)

	low, high := number("log.cleaner.min.compaction.lag.ms"), number("log.cleaner.max.compaction.lag.ms")
	note(low > high, "log.cleaner.max.compaction.lag.ms=%d cannot be met: log.cleaner.min.compaction.lag.ms is %d",
		high, low)
	for _, name := range []string{"log.cleaner.backoff.ms", "log.cleaner.dedupe.buffer.size", "connections.max.idle.ms"} {
		n := number(name)
		note(n == 0 || n < 0 && name != "connections.max.idle.ms", "%s=%d has no effect: the default is used", name, n)
	}
	for _, name := range []string{
		"log.flush.offset.checkpoint.interval.ms", "log.flush.start.offset.checkpoint.interval.ms",
	} {
		n := number(name)
		note(v.IsSet(name) && n > 5000, "%s=%d has no effect: checkpoints are written within 5 seconds", name, n)
	}
	roll := number("log.roll.ms")
	note(v.IsSet("log.roll.ms") && roll < 1, "log.roll.ms=%d is too low: 1 is used", roll)
	selector := value("replica.selector.class")
	note(!slices.Contains([]string{"", "org.apache.kafka.common.replica.RackAwareReplicaSelector"}, selector),
		"replica.selector.class=%s has no effect: only RackAwareReplicaSelector is built in", selector)
	for _, name := range []string{"offsets.topic.compression.codec", "share.coordinator.state.topic.compression.codec"} {
		n := number(name)
		note(n < 0 || n > 4, "%s=%d has no effect: the codecs are 0 none, 1 gzip, 2 snappy, 3 lz4 and 4 zstd", name, n)
	}
	threads := number("log.cleaner.threads")
	note(threads == 0, "log.cleaner.threads=0 turns compaction off: compacted topics grow without limit")
	note(threads > 1, "log.cleaner.threads=%d has no effect: one log is compacted at a time", threads)
	return slices.Concat(notes, invalidInternal(v.Static), overridden(v))
}

// invalidInternal names the internal configs whose static value is ignored.
func invalidInternal(static map[string]string) (notes []string) {
	for _, name := range sortedKeys(static) {
		d := Lookup(Broker, name)
		if d == nil || !d.Internal {
			continue
		}
		if invalid, ok := errors.AsType[invalidError](d.Validate(static[name])); ok {
			// Only the cause is kept, since the value may come from a config provider.
			notes = append(notes, fmt.Sprintf("%s has no effect, because its value is invalid: %s", name, invalid.why))
		}
	}
	return notes
}

// overridden names the static configs that lose to a different dynamic value.
func overridden(v Values) (notes []string) {
	for _, name := range sortedKeys(v.Static) {
		d := Lookup(Broker, name)
		if d == nil || NoEffect(DynamicDefault, name) != "" {
			continue
		}
		value, source := v.Value(d)
		if source != StaticBroker && source != Default && strings.TrimSpace(value) != strings.TrimSpace(v.Static[name]) {
			notes = append(notes, fmt.Sprintf("%s=%s in the node's properties has no effect: the dynamic value %s "+
				"overrides it; change that with ottla config set", name, d.Print(v.Static[name]), d.Print(value)))
		}
	}
	return notes
}

// controllerOnly are the static configs that only the active controller acts on.
var controllerOnly = append([]string{
	"auto.leader.rebalance.enable", "controller.quota.window.num", "controller.quota.window.size.seconds",
	"metadata.log.max.record.bytes.between.snapshots", "metadata.log.segment.bytes",
}, clusterOnly...)

// BrokerOnlyCaveats has a sentence for each static config that needs the controller role.
func BrokerOnlyCaveats(static map[string]string) (notes []string) {
	for _, name := range sortedKeys(static) {
		switch {
		case slices.Contains(controllerOnly, name):
			notes = append(notes, name+" has no effect on a node without the controller role: set it on the controllers")
		case name == "num.partitions" || name == "default.replication.factor":
			notes = append(notes, name+" applies only to topics that this broker creates automatically: "+
				"CreateTopics takes it from the controller's properties")
		}
	}
	return notes
}
