package decide

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// minISR is how many replicas have to be in sync for anything to be committed.
func (d *decision) minISR(t *image.Topic, p *image.Partition) int {
	return p.MinISR(d.view.ConfiguredMinISR(t.Name))
}

// needsOwnMinISR reports whether a new internal topic must store its minimum of 2. All must while the default is 1. In
// Kafka two of them have settings of their own, so the cluster's min.insync.replicas is not meant for those.
func (d *decision) needsOwnMinISR(topic string) bool {
	if d.view.MetadataLevel() < record.LevelOfSafeDefaults {
		return protocol.IsInternal(topic)
	}
	hasOwnSetting := topic == "__transaction_state" || topic == "__share_group_state"
	return hasOwnSetting && d.view.ConfiguredMinISR(topic) != image.DefaultMinISR
}

// checkMinISR refuses, in Kafka's words, a min.insync.replicas that leaders and the controller could read differently:
// that of a single broker, and none for the cluster while a node of an earlier release would go by its own properties.
func (d *decision) checkMinISR(r *record.Config) error {
	switch {
	case r.Name != image.MinISRConfig || r.ResourceType != int32(config.Broker):
	case r.ResourceName != "":
		return protocol.Errorf(kerr.InvalidConfig, "Broker-level min.insync.replicas cannot be altered while ELR is enabled.")
	case r.Value == nil && d.view.MetadataLevel() < record.LevelOfSafeDefaults:
		return protocol.Errorf(kerr.InvalidConfig, "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.")
	}
	return nil
}

func setsMinISR(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
	return c.Name == image.MinISRConfig && c.Op == kmsg.IncrementalAlterConfigOpSet
}

// releaseELRs follows records that may lower min.insync.replicas.
func (d *decision) releaseELRs() {
	d.records = append(d.records, d.outdatedELRs(d.records)...)
}

// outdatedELRs returns the records that empty the ELR of each partition whose ISR is large enough after rs. From then
// on its leader commits records that the ELR lacks.
func (d *decision) outdatedELRs(rs []*record.Record) (changes []*record.Record) {
	after := decision{Env: d.Env}
	after.view, _ = d.view.Apply(d.At, d.view.Term(), rs)
	for t := range after.view.Topics() {
		for n := range t.Partitions {
			if p := &t.Partitions[n]; len(p.ELR) > 0 && len(p.ISR) >= after.minISR(t, p) {
				k := &record.PartitionChange{TopicId: t.ID[:], Partition: int32(n), Elr: &record.BrokerList{}}
				changes = append(changes, record.Of(k))
			}
		}
	}
	return changes
}

// staticMinISR returns the min.insync.replicas of a node's properties, or 0.
func staticMinISR(properties map[string]string) int {
	if v := (config.Values{Static: properties}); v.IsSet(image.MinISRConfig) {
		return int(v.Int(image.MinISRConfig))
	}
	return 0
}

// noteStaticMinISR stores the min.insync.replicas of a broker's properties. It must be the first step of a decision,
// whose further steps then see the new value. The ELRs are emptied first, so the records may be divided.
func (d *decision) noteStaticMinISR(id protocol.BrokerID, value int) {
	if rs := d.view.StaticMinISRRecords(id, value); len(rs) > 0 {
		d.records = append(d.outdatedELRs(rs), rs...)
		d.view, _ = d.view.Apply(d.At, d.view.Term(), d.records)
	}
}

// ReviewStaticMinISR returns the records that store the min.insync.replicas of the active controller's properties, and
// that forget those of nodes that are neither the active controller nor a broker.
func ReviewStaticMinISR(env Env, v *image.Image) []*record.Record {
	self := v.ControllerID()
	rs := v.StaticMinISRRecords(self, staticMinISR(env.Static))
	for _, id := range v.StaticMinISRNodes() {
		if id != self && v.Broker(id) == nil {
			rs = append(rs, v.StaticMinISRRecords(id, 0)...)
		}
	}
	if len(rs) == 0 {
		return nil
	}
	return slices.Concat((&decision{Env: env, view: v}).outdatedELRs(rs), rs)
}

// dropImpliedMinISR returns the record that goes with raising ottla.metadata to level. It never lowers the value in
// force, so every ELR stays valid.
func dropImpliedMinISR(v *image.Image, level int16) []*record.Record {
	if level < record.LevelOfSafeDefaults || !v.HasImpliedMinISR() {
		return nil
	}
	return []*record.Record{record.Of(&record.Config{ResourceType: int32(config.Broker), Name: image.MinISRConfig})}
}
