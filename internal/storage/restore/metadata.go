package restore

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// The old cluster went on after its last image, and clients and objects remember what it handed out. The
// new cluster skips this gap, image.OffsetGap and image.EpochGap once for each generation since the image's,
// so it also passes a cluster that was restored from the same image.
const producerIDGap = 1_000_000_000

// nodeConfigs are the dynamic broker configs that describe the old nodes or their disks.
var nodeConfigs = []string{
	config.LostNodes, config.RunningOldNodes, config.StoppedOldNodes, config.SecondClusters, config.SplitNodes,
	config.SplitClaimedBy, "ottla.drained", "ottla.decommissioned", "cordoned.log.dirs",
}

func (p *plan) checkEpochs() error {
	for t := range p.image.Topics() {
		for n := range int32(len(t.Partitions)) {
			leader, partition := p.epochs(t.ID, n)
			if max(leader, partition)+image.EpochGap > math.MaxInt32 {
				return fmt.Errorf("%s-%d has run out of leader epochs, after too many restores and recoveries", t.Name, n)
			}
		}
	}
	return nil
}

// epochs returns the leader epoch and the partition epoch with which a partition begins.
func (p *plan) epochs(topic protocol.TopicID, n int32) (leader, partition int64) {
	in := func(img *image.Image) *image.Partition { return cmp.Or(img.Partition(topic, n), new(image.Partition)) }
	return p.beyond(image.EpochGap, func(img *image.Image) int64 { return int64(in(img).LeaderEpoch) }),
		p.beyond(image.EpochGap, func(img *image.Image) int64 { return int64(in(img).PartitionEpoch) })
}

// restoreEpoch is the leader epoch of the records that the restore adds to a partition.
func (p *plan) restoreEpoch(id protocol.TopicIDPartition) protocol.LeaderEpoch {
	leader, _ := p.epochs(id.ID, id.Partition)
	return protocol.LeaderEpoch(leader - 1)
}

// replicas returns a partition's replicas with this node among them. A reassignment counts as complete.
func (p *plan) replicas(state *image.Partition) []protocol.BrokerID {
	if p.o.Drill { // no node can join
		return []protocol.BrokerID{p.o.NodeID}
	}
	replicas := slices.Clone(state.Replicas)
	if r := state.Reassignment; r != nil {
		replicas = slices.DeleteFunc(replicas, func(id protocol.BrokerID) bool { return slices.Contains(r.Removing, id) })
	}
	if !slices.Contains(replicas, p.o.NodeID) {
		replicas = append([]protocol.BrokerID{p.o.NodeID}, replicas[min(1, len(replicas)):]...)
	}
	return replicas
}

func (p *plan) lostNodes() []protocol.BrokerID {
	lost := map[protocol.BrokerID]bool{}
	for t := range p.image.Topics() {
		for n := range t.Partitions {
			for _, id := range p.replicas(&t.Partitions[n]) {
				lost[id] = true
			}
		}
	}
	delete(lost, p.o.NodeID)
	return append([]protocol.BrokerID{}, slices.Sorted(maps.Keys(lost))...)
}

// records returns the new cluster's metadata. It has no node but this one, whose log directory is dir.
func (p *plan) records(clusterID string, dir protocol.DirectoryID) iter.Seq[*record.Record] {
	return func(yield func(*record.Record) bool) {
		own := []*record.Record{
			record.Of(&record.Cluster{Id: clusterID}), image.RestoredMark(),
			record.Of(&record.NodeAssignment{NodeId: int32(p.o.NodeID), DirectoryId: dir[:]}),
			record.Of(&record.ProducerIDs{
				Next:     p.beyond(producerIDGap, func(img *image.Image) int64 { return int64(img.NextProducerID()) }),
				BrokerId: int32(protocol.NoBroker), BrokerEpoch: -1,
			}),
		}
		// The controller hands the replicas of lost nodes to those that join. The list has no addresses: the
		// new cluster must not call on the old one, from whose store it may be a rehearsal's copy.
		var lost []protocol.NodeAddress
		for _, id := range p.report.LostNodes {
			lost = append(lost, protocol.NodeAddress{ID: id})
		}
		if len(lost) > 0 {
			own = append(own, brokerConfig("", config.LostNodes, new(protocol.FormatNodeAddresses(lost))))
		}
		for _, r := range own {
			if !yield(r) {
				return
			}
		}
		for r := range p.image.Snapshot() {
			if k := r.GetPartition(); k != nil {
				r = record.Of(p.partitionRecord(k, dir))
			}
			if !aboutOldNodes(r) && !yield(r) {
				return
			}
		}
		// These are last, because they replace the old cluster's values.
		last := slices.Concat(p.pushStopRecords(), p.unforwardRecords(), p.safeguards.records, p.purgeRecords(),
			p.rewindRecords(), p.streamsNoticeRecords(), p.image.InheritedGenerationRecords(0),
			p.image.CatalogLossRecords(0), p.image.OffsetRetentionRecords(p.now))
		losses := p.beyond(1, func(img *image.Image) int64 { return int64(img.RegistryLosses()) })
		for _, r := range append(last, p.image.RegistryLossRecord(int32(losses)-p.image.RegistryLosses())) {
			if !yield(r) {
				return
			}
		}
	}
}

func aboutOldNodes(r *record.Record) bool {
	switch k := r.Kind.(type) {
	case *record.Record_Cluster, *record.Record_ControllerChange, *record.Record_BrokerRegistration,
		*record.Record_ControllerRegistration, *record.Record_NodeAssignment, *record.Record_ProducerIds:
		return true
	case *record.Record_Config:
		return config.Scope(k.Config.ResourceType) == config.Broker && slices.Contains(nodeConfigs, k.Config.Name)
	}
	return false
}

// partitionRecord makes this node the leader. The other replicas are copies that have yet to catch up, so
// they cannot lead, and min.insync.replicas does not count them.
func (p *plan) partitionRecord(old *record.Partition, dir protocol.DirectoryID) *record.Partition {
	self := int32(p.o.NodeID)
	leaderEpoch, partitionEpoch := p.epochs(protocol.TopicID(old.TopicId), old.Partition)
	k := &record.Partition{
		TopicId: old.TopicId, Partition: old.Partition, Isr: []int32{self}, Leader: self,
		LeaderEpoch: int32(leaderEpoch), PartitionEpoch: int32(partitionEpoch),
	}
	for _, id := range p.replicas(p.image.Partition(protocol.TopicID(old.TopicId), old.Partition)) {
		in := image.Copying
		if id == p.o.NodeID {
			in = dir
		}
		k.Replicas, k.Directories = append(k.Replicas, int32(id)), append(k.Directories, in[:]...)
	}
	return k
}
