package ottla

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"ottla/controller/image"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/server"
)

// values are this node's configs in force, without a topic's override.
func (n *Node) values() config.Values {
	if n.metadata == nil {
		return config.Values{Static: n.Properties}
	}
	return n.valuesIn(n.metadata.Image())
}

func (n *Node) valuesIn(img *image.Image) config.Values {
	return config.Values{
		Static:         n.Properties,
		DynamicDefault: img.Config(config.Broker, ""),
		DynamicBroker:  img.Config(config.Broker, strconv.Itoa(int(n.id))),
	}
}

// ms reads a setting in milliseconds.
func ms(v config.Values, name string) time.Duration { return v.Millis(name) }

// reconcileProperties checks the properties against each other, and replaces them by a copy with the
// derived values. It runs before anything else reads them concurrently.
func (n *Node) reconcileProperties() error {
	reconciled, notes, err := config.Reconcile(n.Properties)
	if err != nil {
		return err
	}
	if !n.has(protocol.RoleController) {
		notes = append(notes, config.BrokerOnlyCaveats(n.Properties)...)
	}
	for _, note := range notes {
		n.Logger.Warn(note)
	}
	n.Properties = reconciled
	return nil
}

const freeMinName = "ottla.disk.free.min.bytes"

// followConfigs returns the subscriber that passes dynamic configs on to the parts that do not see
// the metadata, and logs the configs that have no effect.
func (n *Node) followConfigs() func(*image.Image, *image.Delta) {
	warnings := configWarnings{logger: n.Logger, previous: image.Empty()}
	first := true
	return func(img *image.Image, d *image.Delta) {
		warnings.changed(img, d)
		if !first && !slices.ContainsFunc(d.Configs, func(c image.ConfigChange) bool { return c.Scope == config.Broker }) {
			return
		}
		first = false
		v := n.valuesIn(img)
		n.freeMin.Store(v.Int(freeMinName))
		n.store.SetCleaner(cleanerOptions(v))
		warnings.caveats(config.Caveats(v))
		if err := n.limitConnections(v); err != nil {
			n.Logger.Error("connection limits were not changed", "error", err)
		}
	}
}

func cleanerOptions(v config.Values) log.CleanerOptions {
	return log.CleanerOptions{
		Backoff:        ms(v, "log.cleaner.backoff.ms"),
		Buffer:         v.Int("log.cleaner.dedupe.buffer.size"),
		BytesPerSecond: v.Float("log.cleaner.io.max.bytes.per.second"),
	}
}

// checkpointInterval suits recovery points and log start offsets, which the store writes together.
func checkpointInterval(v config.Values) time.Duration {
	shortest := min(ms(v, "log.flush.offset.checkpoint.interval.ms"),
		ms(v, "log.flush.start.offset.checkpoint.interval.ms"))
	return max(shortest, time.Millisecond)
}

// idleTimeout is connections.max.idle.ms. As in Apache Kafka, a negative value means never.
func idleTimeout(v config.Values) time.Duration {
	if idle := ms(v, "connections.max.idle.ms"); idle >= 0 {
		return idle
	}
	return config.Forever
}

// limitConnections puts max.connections and its relatives in force. A limit that would lock out every
// client, the administrator too, counts as none; config.Caveats reports that and malformed overrides.
func (n *Node) limitConnections(v config.Values) error {
	files, err := descriptors()
	if err != nil {
		return fmt.Errorf("limit of open files: %w", err)
	}
	total, perIP := v.Int("max.connections"), v.Int("max.connections.per.ip")
	hosts, _ := config.HostLimits(v.String("max.connections.per.ip.overrides"))
	if total == 0 {
		total = math.MaxInt32
	}
	if perIP == 0 && len(hosts) == 0 {
		perIP = math.MaxInt32
	}
	limit := connectionLimit(total, files)
	_, source := v.Value(config.Lookup(config.Broker, "max.connections"))
	dynamic := source == config.DynamicBroker || source == config.DynamicDefault
	if dynamic && int64(limit) < total && total < math.MaxInt32 {
		n.Logger.Warn("max.connections is capped by the limit of open files: raise that limit",
			"configured", total, "in_force", limit)
	}
	n.server.SetLimits(server.Limits{Connections: limit, PerIP: int(perIP), PerHost: hosts})
	return nil
}
