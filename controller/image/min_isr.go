package image

// This file says how many replicas must be in sync. Eligible leader replicas (KIP-966) are safe only if leaders and
// the controller get the same number, so it follows from the image alone, and never from a node's own properties.

import (
	"maps"
	"slices"
	"strconv"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	// MinISRConfig is the name of the topic config, and of the broker config that it falls back to.
	MinISRConfig = "min.insync.replicas"
	// DefaultMinISR is the ConfiguredMinISR of a topic for which nobody has set a value.
	DefaultMinISR = 0

	// staticMinISRs is the resource with an internal config for each node whose properties set min.insync.replicas.
	// The config's name is the node's id.
	staticMinISRs = "/min.isr"
	// minISRMark is the internal config that says that a client has set the cluster's min.insync.replicas.
	minISRMark = "min.isr.set"
)

// ConfiguredMinISR returns the argument of Partition.MinISR for a topic: its own min.insync.replicas, else the
// cluster's, else staticMinISR, else the default.
func (i *Image) ConfiguredMinISR(topic string) int {
	v := config.Values{Override: i.Config(config.Topic, topic), DynamicDefault: i.Config(config.Broker, "")}
	if v.IsSet(MinISRConfig) {
		return int(v.Int(MinISRConfig))
	}
	if static := i.staticMinISR(); static > 0 {
		return static
	}
	return i.unsetMinISR()
}

func (i *Image) unsetMinISR() int {
	if i.MetadataLevel() < record.LevelOfSafeDefaults {
		return 1
	}
	return DefaultMinISR
}

// MinISR returns how many replicas must be in sync for a record to be committed. It never exceeds the replicas that
// have been in sync once, so no write waits for a replica that is still being added.
func (p *Partition) MinISR(configured int) int {
	if configured == DefaultMinISR {
		configured = defaultMinISR(p.SettledFactor())
	}
	return min(configured, p.copied())
}

func defaultMinISR(factor int) int {
	if factor >= 3 {
		return 2
	}
	return 1
}

// SettledFactor is the replication factor without the replicas that are still being copied, and without the surplus
// that a reassignment holds until it ends.
func (p *Partition) SettledFactor() int { return min(p.copied(), p.TargetFactor()) }

// TargetFactor is how many replicas p has once its reassignment, if it has one, is complete.
func (p *Partition) TargetFactor() int {
	if p.Reassignment == nil {
		return len(p.Replicas)
	}
	return len(p.Replicas) - len(p.Reassignment.Removing)
}

func (p *Partition) copied() int {
	count := len(p.Replicas)
	for _, d := range p.Directories {
		if d == Copying {
			count--
		}
	}
	return count
}

// WithMinISR returns a config's definition and layers such that they describe the value in force at a replication
// factor. It changes them only for min.insync.replicas.
func (i *Image) WithMinISR(d *config.Definition, v config.Values, factor int) (*config.Definition, config.Values) {
	if d.Name != MinISRConfig {
		return d, v
	}
	v.Static, v.DynamicBroker = nil, nil
	if static := i.staticMinISR(); static > 0 {
		v.Static = map[string]string{MinISRConfig: strconv.Itoa(static)}
	}
	if i.unsetMinISR() == DefaultMinISR {
		d = new(*d)
		d.Default = strconv.Itoa(defaultMinISR(factor))
	}
	return d, v
}

// staticMinISR returns the highest min.insync.replicas in the nodes' properties, or 0 if none sets it.
func (i *Image) staticMinISR() (highest int) {
	for _, value := range i.Config(internalScope, staticMinISRs) {
		highest = max(highest, storedNumber(value))
	}
	return highest
}

// StaticMinISRNodes returns the nodes that count for staticMinISR, in a fixed order.
func (i *Image) StaticMinISRNodes() (ids []protocol.BrokerID) {
	for _, name := range slices.Sorted(maps.Keys(i.Config(internalScope, staticMinISRs))) {
		ids = append(ids, protocol.BrokerID(storedNumber(name)))
	}
	return ids
}

func storedNumber(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		panic(err) // only StaticMinISRRecords writes it
	}
	return n
}

// StaticMinISRRecords returns the record that stores the value in a node's properties, or 0 for none. There is no
// record if that would change nothing.
func (i *Image) StaticMinISRRecords(node protocol.BrokerID, value int) []*record.Record {
	text := ""
	if value > 0 {
		text = strconv.Itoa(value)
	}
	return i.ownerRecords(staticMinISRs, strconv.Itoa(int(node)), text)
}

// MinISRMarkRecords returns the records that go with a client's setting the cluster's min.insync.replicas.
func (i *Image) MinISRMarkRecords() []*record.Record {
	if i.MetadataLevel() >= record.LevelOfSafeDefaults {
		return nil
	}
	return i.ownerRecords("", minISRMark, "true")
}

// HasImpliedMinISR reports whether the cluster's min.insync.replicas is what an earlier release stores at the first
// start: 1, or a copy of the properties. Finalizing the upgrade removes such a value.
func (i *Image) HasImpliedMinISR() bool {
	v := config.Values{DynamicDefault: i.Config(config.Broker, "")}
	isMarked := i.Config(internalScope, "")[minISRMark] != ""
	if i.MetadataLevel() >= record.LevelOfSafeDefaults || isMarked || !v.IsSet(MinISRConfig) {
		return false
	}
	stored := int(v.Int(MinISRConfig))
	return stored == 1 || stored == i.staticMinISR()
}
