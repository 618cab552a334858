package image

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"ottla/controller/record"
	"ottla/protocol"
)

// Snapshot gives the records that make an equal image out of Empty when applied at this offset and term, in one Apply or in several (record.Split).
// Equal images give equal records. A topic's are made when it is its turn: all of them together would be several times the image.
func (i *Image) Snapshot() iter.Seq[*record.Record] {
	return func(yield func(*record.Record) bool) {
		each := func(rs []*record.Record) bool {
			return !slices.ContainsFunc(rs, func(r *record.Record) bool { return !yield(r) })
		}
		if !each(i.nodeRecords()) {
			return
		}
		for t := range i.Topics() {
			if !each(t.records()) {
				return
			}
		}
		rest := []func() []*record.Record{
			i.configRecords, i.quotaRecords, i.aclRecords, i.scramRecords, i.tokenRecords, i.accessKeyRecords,
			i.mirrorRecords, i.tableRecords,
		}
		for _, records := range rest {
			if !each(records()) {
				return
			}
		}
	}
}

// nodeRecords is the cluster and its nodes.
func (i *Image) nodeRecords() (rs []*record.Record) {
	if i.clusterID != "" {
		rs = append(rs, record.Of(&record.Cluster{Id: i.clusterID}))
	}
	if i.controller != protocol.NoBroker {
		rs = append(rs, record.Of(&record.ControllerChange{NodeId: int32(i.controller)}))
	}
	for name, level := range i.Features() {
		rs = append(rs, record.Of(&record.FeatureLevel{Name: name, Level: int32(level)}))
	}
	for _, b := range i.brokers {
		rs = append(rs, record.Of(b.Registration()))
	}
	for _, c := range i.controllers {
		rs = append(rs, record.Of(c.record()))
	}
	for _, id := range slices.Sorted(maps.Keys(i.assigned)) {
		directory := i.assigned[id]
		rs = append(rs, record.Of(&record.NodeAssignment{NodeId: int32(id), DirectoryId: directory[:]}))
	}
	if i.producers != 0 {
		rs = append(rs, record.Of(&record.ProducerIDs{Next: int64(i.producers), BrokerId: int32(protocol.NoBroker), BrokerEpoch: -1}))
	}
	return rs
}

func (t *Topic) records() []*record.Record {
	id := t.ID[:]
	rs := append(make([]*record.Record, 0, 1+len(t.Partitions)), record.Of(&record.Topic{
		Name: t.Name, Id: id, ReplicationChosen: t.ReplicationChosen, FromMirror: t.FromMirror,
		Trashed: t.Trashed.record(),
	}))
	for n := range t.Partitions {
		p := &t.Partitions[n]
		k := &record.Partition{
			TopicId: id, Partition: int32(n), Replicas: int32s(p.Replicas), Directories: idBytes(p.Directories), Isr: int32s(p.ISR),
			Leader: int32(p.Leader), LeaderEpoch: int32(p.LeaderEpoch), PartitionEpoch: int32(p.PartitionEpoch),
			Elr: int32s(p.ELR), LastKnownElr: int32s(p.LastKnownELR),
		}
		if r := p.Reassignment; r != nil {
			k.Adding, k.Removing, k.Unasked = int32s(r.Adding), int32s(r.Removing), r.Unasked
		}
		rs = append(rs, record.Of(k))
	}
	return rs
}

// Registration is the record that registers the broker as it is.
func (b *Broker) Registration() *record.BrokerRegistration {
	epoch := int64(b.Epoch)
	k := &record.BrokerRegistration{
		Id: int32(b.ID), IncarnationId: b.Incarnation[:], Epoch: &epoch, Rack: b.Rack, Directories: idBytes(b.Dirs), Fenced: b.Fenced,
		InControlledShutdown: b.InControlledShutdown, Endpoints: endpointRecords(b.Endpoints), Features: featureRecords(b.Features),
		CutOff: b.CutOff,
	}
	SetUnfit(k, b.Unfit)
	return k
}

func (c *Controller) record() *record.ControllerRegistration {
	return &record.ControllerRegistration{
		NodeId: int32(c.ID), RaftId: c.RaftID, DirectoryId: c.Directory[:], Endpoints: endpointRecords(c.Endpoints), Features: featureRecords(c.Features),
	}
}

func endpointRecords(list []Endpoint) (out []*record.Endpoint) {
	for _, p := range list {
		out = append(out, &record.Endpoint{Name: p.Listener, Host: p.Host, Port: uint32(p.Port), SecurityProtocol: int32(p.SecurityProtocol)})
	}
	return out
}

func featureRecords(ranges map[string]FeatureRange) (out []*record.FeatureRange) {
	for _, name := range sortedKeys(ranges) {
		out = append(out, &record.FeatureRange{Name: name, Min: int32(ranges[name].Min), Max: int32(ranges[name].Max)})
	}
	return out
}

func (i *Image) configRecords() (rs []*record.Record) {
	resources := make([]resource, 0, i.configs.count)
	for r := range i.configs.all() {
		resources = append(resources, r)
	}
	slices.SortFunc(resources, func(a, b resource) int {
		return cmp.Or(cmp.Compare(a.scope, b.scope), strings.Compare(a.name, b.name))
	})
	for _, r := range resources {
		set := i.Config(r.scope, r.name)
		for _, name := range sortedKeys(set) {
			value := set[name]
			rs = append(rs, record.Of(&record.Config{ResourceType: int32(r.scope), ResourceName: r.name, Name: name, Value: &value}))
		}
	}
	return rs
}

func int32s(ids []protocol.BrokerID) []int32 {
	if len(ids) == 0 {
		return nil
	}
	out := make([]int32, len(ids))
	for n, id := range ids {
		out[n] = int32(id)
	}
	return out
}

func idBytes(ids []protocol.ID) []byte {
	out := make([]byte, 0, 16*len(ids))
	for _, id := range ids {
		out = append(out, id[:]...)
	}
	return out
}
