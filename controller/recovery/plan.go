package recovery

import (
	"iter"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// The lost quorum may have gone on without the survivor, and clients and logs remember what it handed
// out. The new quorum continues far beyond the survivor's last values, so that it repeats none.
const (
	termGap       = 100_000
	ProducerIDGap = 1_000_000_000
)

// State says what the survivor has of a partition.
type State string

// The states. With InSync and WasInSync the survivor leads the partition; with the others the partition
// stays offline.
const (
	InSync      State = "in_sync"
	WasInSync   State = "was_in_sync" // until a metadata change that may not have been committed
	OutOfSync   State = "out_of_sync"
	Unavailable State = "files_missing" // or in a log directory that was not named
	NoReplica   State = "no_replica"
)

// Served reports whether the survivor leads a partition in this state.
func (s State) Served() bool { return s == InSync || s == WasInSync }

// Partition is a partition that the survivor may not have all acknowledged records of.
type Partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	State     State  `json:"state"`
	// InSyncOn are the other nodes that had all acknowledged records.
	InSyncOn []protocol.BrokerID `json:"in_sync_on"`
}

// LostNode is a node that the recovery unregisters.
type LostNode struct {
	ID      protocol.BrokerID `json:"id"`
	Address string            `json:"address"`
	// Listening is true if one of the node's addresses accepts connections.
	Listening bool `json:"listening"`
}

// planner turns the survivor's metadata into that of the recovered cluster.
type planner struct {
	self    protocol.BrokerID
	home    protocol.DirectoryID // of the first log directory
	history *history
	disk    *replicas
	report  *Report
}

// records returns the recovered cluster's metadata, and completes the report.
func (p *planner) records(clusterID string) iter.Seq[*record.Record] {
	old := p.history.last()
	var changes []*record.Record
	for t := range old.Topics() {
		for n := range t.Partitions {
			k := decide.RecoveryChange(t, int32(n), p.recoverPartition(t, int32(n)))
			changes = append(changes, record.Of(k))
		}
	}
	changes = append(changes, p.unregisterOthers(old)...)
	changes = append(changes,
		record.Of(&record.Cluster{Id: clusterID}),
		record.Of(&record.Config{ResourceType: int32(config.Broker), Name: config.SecondClusters}),
		record.Of(&record.ControllerChange{NodeId: int32(p.self)}),
		record.Of(&record.NodeAssignment{NodeId: int32(p.self), DirectoryId: p.home[:]}),
		record.Of(&record.ProducerIDs{
			Next: int64(old.NextProducerID()) + ProducerIDGap, BrokerId: int32(protocol.NoBroker), BrokerEpoch: -1,
		}))
	if old.MetadataLevel() >= record.LevelOfRegistry { // the lost quorum may even have created the topic
		changes = append(changes, old.RegistryLossRecord(1))
	}
	changes = append(changes, decide.UncheckedAccessRecords(old, time.Now())...)
	for _, t := range old.Trash() {
		p.report.Trash = append(p.report.Trash, t.Trashed.Name)
	}
	if len(old.Trash()) > 0 {
		changes = append(changes, old.TrashHoldRecords(time.Now())...)
	}
	p.report.UsesStore = old.StorageID() != ""
	if p.report.UsesStore {
		changes = append(changes, old.JournalUnreadRecords()...)
	}
	recovered, _ := old.Apply(old.Offset()+1, old.Term(), changes)
	return func(yield func(*record.Record) bool) {
		for r := range recovered.Snapshot() {
			if k := r.GetPartition(); k != nil { // a PartitionChange cannot raise epochs by more than one
				k.LeaderEpoch, k.PartitionEpoch = k.LeaderEpoch+image.EpochGap, k.PartitionEpoch+image.EpochGap
			}
			if !yield(r) {
				return
			}
		}
	}
}

// recoverPartition returns a partition as if all its brokers had been fenced: without a leader, and with
// the replicas that may lead in the ELR. The ordinary election follows when one of them registers.
func (p *planner) recoverPartition(t *image.Topic, n int32) *image.Partition {
	was := &t.Partitions[n]
	key := keyOf(protocol.TopicPartition{Topic: t.Name, Partition: n}.String(), t.ID)
	state, eligible := p.stateOf(key, n), slices.Concat(was.ISR, was.ELR)
	slices.Sort(eligible)
	other := func(id protocol.BrokerID) bool { return id != p.self }
	reported := t.Trashed == nil
	if reported {
		p.report.Partitions++
	}
	if reported && state.Served() {
		p.report.Served++
	}
	if reported && state != InSync {
		others := slices.DeleteFunc(append([]protocol.BrokerID{}, eligible...),
			func(id protocol.BrokerID) bool { return id == p.self })
		p.report.AtRisk = append(p.report.AtRisk, Partition{t.Name, n, state, others})
	}
	next := *was
	next.Replicas, next.Directories = slices.Clone(was.Replicas), slices.Clone(was.Directories)
	next.Leader, next.ISR, next.ELR = protocol.NoBroker, nil, eligible
	if state.Served() {
		next.ELR = []protocol.BrokerID{p.self}
		return decide.ReleaseLost(&next, other)
	}
	if p.disk.missing[key] {
		next.ELR = slices.DeleteFunc(next.ELR, func(id protocol.BrokerID) bool { return id == p.self })
	}
	for at, id := range next.Replicas {
		// An unknown directory would match the empty disk of a new node that takes this id.
		if b := p.history.last().Broker(id); other(id) && next.Directories[at].IsZero() && b != nil && len(b.Dirs) > 0 {
			next.Directories[at] = b.Dirs[0]
		}
	}
	// The survivor would delete files that the metadata no longer assigns to it, which may be the last copy.
	if dir, found := p.disk.found[key]; found {
		switch at := slices.Index(next.Replicas, p.self); {
		case at < 0:
			next.Replicas, next.Directories = append(next.Replicas, p.self), append(next.Directories, dir)
		case next.Directories[at] == image.Lost:
			next.Directories[at] = image.Copying // corrupt: only an operator's ElectLeaders makes it the leader
		}
	}
	return &next
}

func (p *planner) stateOf(key replicaKey, n int32) State {
	// trusted: in sync in one of the states that may be the last committed one, and not given up since.
	trusted, inSync := false, false
	for _, img := range p.history.images {
		partition, at := img.Partition(key.topic, n), -1
		if partition != nil {
			at = slices.Index(partition.Replicas, p.self)
		}
		kept := at >= 0 && partition.Directories[at] != image.Lost
		inSync = kept && (slices.Contains(partition.ISR, p.self) || slices.Contains(partition.ELR, p.self))
		trusted = inSync || trusted && kept && partition.Directories[at] != image.Copying
	}
	last := p.history.last().Partition(key.topic, n)
	at := slices.Index(last.Replicas, p.self)
	_, found := p.disk.found[key]
	switch {
	case at < 0 && !found:
		return NoReplica
	case !trusted:
		return OutOfSync
	case p.disk.missing[key] || !p.canRead(last.Directories[at], found):
		return Unavailable
	case inSync:
		return InSync
	}
	return WasInSync
}

// canRead reports whether the command was given the log directory of a replica. If the metadata does not
// name that directory, it takes the replica's files or all directories of the broker.
func (p *planner) canRead(dir protocol.DirectoryID, found bool) bool {
	if !dir.IsZero() && dir != image.Copying {
		return p.disk.online[dir]
	}
	b := p.history.last().Broker(p.self)
	return found || b != nil && !slices.ContainsFunc(b.Dirs, func(d protocol.DirectoryID) bool { return !p.disk.online[d] })
}

// unregisterOthers removes all other nodes, keeps their ids bound to their directories, and lists them
// in config.LostNodes. It fences the survivor.
func (p *planner) unregisterOthers(v *image.Image) (rs []*record.Record) {
	lost := map[protocol.BrokerID]string{}
	for _, n := range protocol.ParseNodeAddresses(v.Config(config.Broker, "")[config.LostNodes]) {
		lost[n.ID] = n.Address // from an earlier recovery
	}
	note := func(id protocol.BrokerID, endpoints []image.Endpoint, dirs ...protocol.DirectoryID) {
		if lost[id] = ""; len(endpoints) > 0 {
			lost[id] = net.JoinHostPort(endpoints[0].Host, strconv.Itoa(int(endpoints[0].Port)))
		}
		if _, bound := v.Assigned(id); !bound && len(dirs) > 0 {
			rs = append(rs, record.Of(&record.NodeAssignment{NodeId: int32(id), DirectoryId: dirs[0][:]}))
		}
	}
	for _, b := range v.Brokers() {
		if b.ID == p.self {
			rs = append(rs, record.Of(&record.BrokerFencing{Id: int32(b.ID), Epoch: int64(b.Epoch), Fenced: true}))
			continue
		}
		note(b.ID, b.Endpoints, b.Dirs...)
		rs = append(rs, record.Of(&record.BrokerUnregistration{Id: int32(b.ID), Epoch: int64(b.Epoch)}))
	}
	for _, c := range v.Controllers() {
		if c.ID != p.self {
			note(c.ID, c.Endpoints, c.Directory)
			rs = append(rs, record.Of(&record.ControllerUnregistration{NodeId: int32(c.ID)}))
		}
	}
	for t := range v.Topics() { // brokers that were unregistered before they were empty
		for _, partition := range t.Partitions {
			for _, id := range partition.Replicas {
				if _, listed := lost[id]; !listed {
					lost[id] = ""
				}
			}
		}
	}
	delete(lost, p.self)
	var list []protocol.NodeAddress
	for _, id := range slices.Sorted(maps.Keys(lost)) {
		list = append(list, protocol.NodeAddress{ID: id, Address: lost[id]})
		p.report.LostNodes = append(p.report.LostNodes, LostNode{ID: id, Address: lost[id]})
	}
	return append(rs, record.Of(&record.Config{
		ResourceType: int32(config.Broker), Name: config.LostNodes, Value: new(protocol.FormatNodeAddresses(list)),
	}))
}
