package config

import (
	"slices"
	"strings"

	"ottla/internal/base/marker"
)

// Some applied configs are in force from only some of the layers that accept them.
var (
	// startOnly are dynamic in Apache Kafka. A node opens its listener before it has any metadata,
	// so only the static properties count. The same holds for the settings of TLS and SASL.
	startOnly = []string{"config.providers", "listeners", "listener.security.protocol.map"}
	// perListener can be set for one listener, as the settings of TLS and SASL can.
	perListener = []string{
		"connections.max.reauth.ms", "connection.failed.authentication.delay.ms", "ottla.ssl.key.location",
		"ottla.proxy.protocol.peers",
	}
	// clusterOnly describe the cluster as a whole: the active controller ignores a value that is
	// set for one broker.
	clusterOnly = []string{
		"ottla.applied.files", "ottla.balance.enable", "ottla.balance.not.before.ms", "ottla.decommissioned",
		"ottla.drained", "ottla.quorum.voters", "ottla.rebuild.after.ms", "ottla.finalize.after.ms",
		"ottla.step.aside.enable", "ottla.partitions.max", marker.TrashMs, marker.BackupEnable, marker.BackupRetentionMs,
		LostNodes, RunningOldNodes, StoppedOldNodes, SecondClusters, SplitNodes, SplitClaimedBy, StorageID,
		KeepUnlisted, NewTopicsDiskless, RecoveryIncomplete, marker.Dismissed,
	}
)

const notDynamic = "has no effect when set dynamically: set it in the node's properties and restart the node"

func isStartOnly(name string) bool { return slices.Contains(startOnly, name) || isSecurity(name) }

// isSecurity reports whether a broker config without a listener prefix is about TLS or SASL.
func isSecurity(name string) bool {
	return strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.") || name == "principal.builder.class"
}

// ListenerSetting returns the broker config that listener.name.NAME.[MECHANISM.]CONFIG sets for one
// listener, or nil if name is no such thing.
func ListenerSetting(name string) *Definition {
	rest, ok := strings.CutPrefix(name, listenerPrefix)
	for ok {
		if _, rest, ok = strings.Cut(rest, "."); ok && Lookup(Broker, rest) != nil {
			return Lookup(Broker, rest)
		}
	}
	return nil
}

func noEffectOnListener(layer Source, name string) string {
	switch d := ListenerSetting(name); {
	case d == nil:
		return "has no effect: ottla does not know this name"
	case d.Name == "max.connections" || d.Name == "max.connection.creation.rate":
		return ""
	case !d.Applied || !isSecurity(d.Name) && !slices.Contains(perListener, d.Name):
		return "has no effect in ottla when set for one listener"
	case layer != StaticBroker && (layer != DynamicBroker || !IsStoreSetting(name)):
		return notDynamic
	}
	return ""
}

// NoEffect says why a config has no effect when it is set in the given layer, as a phrase that
// follows the config's name. It returns "" if the config is in force from that layer.
func NoEffect(layer Source, name string) string {
	scope := Broker
	if layer == TopicOverride {
		scope = Topic
	}
	d := Lookup(scope, name)
	switch {
	case d == nil && strings.HasPrefix(name, listenerPrefix):
		return noEffectOnListener(layer, name)
	case d == nil:
		return "has no effect: ottla does not know this name"
	case !d.Applied:
		return "has no effect in ottla"
	case layer != StaticBroker && d.Mode != ReadOnly && isStartOnly(name),
		layer != StaticBroker && d.Mode == ReadOnly && d.Internal:
		return notDynamic
	case layer == DynamicBroker && slices.Contains(clusterOnly, name):
		return "has no effect when set for one broker: set it for the cluster"
	}
	return ""
}

// documentation is the row's text, and a note if there is a way to set it without effect.
func (r row) documentation() string {
	switch {
	case r.effect == inert:
		return r.doc + " This setting has no effect in ottla."
	case r.mode != ReadOnly && slices.Contains(storeSettings, r.name):
		return r.doc + " A dynamic value has no effect without the prefix listener.name.NAME."
	case r.mode != ReadOnly && isStartOnly(r.name):
		return r.doc + " A dynamic value has no effect in ottla: set it in the node's properties."
	case slices.Contains(clusterOnly, r.name):
		return r.doc + " A value for one broker has no effect: set it for the cluster."
	}
	return r.doc
}
