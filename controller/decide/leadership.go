package decide

import (
	"slices"
	"strconv"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// brokerChange is a broker's new state, from which the ISR, ELR and leader of each of its partitions follow:
//
//   - A broker that may not lead leaves the ISR. Its leaderships go to the first in-sync replica that may lead, if any.
//   - While the ISR is below min.insync.replicas, a replica that leaves it joins the ELR. It has all committed records,
//     because nothing is committed until the ISR has grown again (KIP-966). If the ISR is empty, an ELR member leads.
//   - A broker that may lead takes the leaderless partitions that it is in sync with.
//   - A replica that may have lost acknowledged records leaves the ELR too, unless it is the last member of the ISR and
//     the ELR. Then it stays, and leads once it can be read, because no better replica will come.
type brokerChange struct {
	*decision
	broker protocol.BrokerID
	leads  bool // it may lead
	online []protocol.DirectoryID
	// lostDirectory says that one of its log directories is or may be offline. A replica whose directory is not known
	// may have been in that one.
	lostDirectory bool
	// restarted says that this is a new process. It cannot tell corruption in its newest records from a torn write, and
	// followers would truncate what it lacks. So it leaves the ISR wherever another replica is up, and leads only what
	// nobody else can. It does so in a new leader epoch, so that a loss does not pass for the same history.
	restarted     bool
	lostPageCache bool // the machine went down with the previous process
	staticMemory  bool // the broker's static settings had ottla.durability=memory
	// outdated says that the directories were last used by an earlier process than the one that was registered.
	outdated bool
}

// updatePartitions adds a record for each partition whose ISR, ELR or leader changes.
func (s *brokerChange) updatePartitions() {
	for t := range s.view.Topics() {
		for n := range t.Partitions {
			if s.mayLeadIncomplete(t, &t.Partitions[n]) {
				s.records = append(s.records, s.view.LossRecords(t, int32(n))...)
			}
			if k := s.change(t, n); k != nil {
				s.records = append(s.records, record.Of(k))
			}
		}
	}
}

// mayLeadIncomplete tells whether the broker may have lost committed records, and may lead all the same.
func (s *brokerChange) mayLeadIncomplete(t *image.Topic, p *image.Partition) bool {
	return (s.outdated || s.lostPageCache) && isEligible(p, s.broker) && !s.otherReplicaIsUp(p) &&
		(s.outdated || s.inMemory(t))
}

// change is what becomes of one partition; nil if nothing does.
func (s *brokerChange) change(t *image.Topic, n int) *record.PartitionChange {
	p := &t.Partitions[n]
	at := slices.Index(p.Replicas, s.broker)
	if at < 0 {
		return nil
	}
	next := new(*p)
	if lost := s.lost(t, p.Directories[at]); lost || !s.leads || s.restarted && s.otherReplicaIsUp(p) {
		next.ISR, next.ELR = s.leave(t, p, lost)
	}
	if s.restarted {
		s.markUnlocated(next, at)
	}
	if s.elect(t, p, next); s.restarted {
		s.replaceDirectory(next, at)
	}
	k := s.zonedDifference(t, p, next)
	if s.restarted && next.Leader == s.broker {
		k.Leader = (*int32)(&next.Leader)
	}
	if k.Isr == nil && k.Elr == nil && k.LastKnownElr == nil && k.Leader == nil && k.Directories == nil {
		return nil
	}
	k.TopicId, k.Partition = t.ID[:], int32(n)
	return k
}

// otherReplicaIsUp reports whether another member of the ISR or the ELR is known to be up.
func (s *brokerChange) otherReplicaIsUp(p *image.Partition) bool {
	up := func(id protocol.BrokerID) bool {
		return id != s.broker && s.serves(p, id) && s.sessions().Alive(s.now, id)
	}
	return slices.ContainsFunc(p.ISR, up) || slices.ContainsFunc(p.ELR, up)
}

// onlyOf is the directory of a broker that has one; zero if it has several: it chooses.
func onlyOf(directories []protocol.DirectoryID) (only protocol.DirectoryID) {
	if len(directories) == 1 {
		only = directories[0]
	}
	return only
}

// has tells whether the broker's replicas in that directory can be read.
func (s *brokerChange) has(d protocol.DirectoryID) bool {
	return unknown(d) || slices.Contains(s.online, d)
}

// unknown tells whether a replica may be in any directory of its broker.
func unknown(d protocol.DirectoryID) bool { return d.IsZero() || d == image.Copying }

// lost reports whether a replica of the broker may lack records that it has acknowledged.
func (s *brokerChange) lost(t *image.Topic, d protocol.DirectoryID) bool {
	return !s.has(d) || s.lostDirectory && unknown(d) || s.lostPageCache && s.inMemory(t)
}

// leave is the ISR and the ELR without the broker, or with it in the ELR.
func (s *brokerChange) leave(t *image.Topic, p *image.Partition, lost bool) (isr, elr []protocol.BrokerID) {
	isr = without(p.ISR, s.broker)
	next := *p
	next.ISR = isr
	elr = s.eligible(t, p, &next)
	if lost {
		elr = without(elr, s.broker)
	}
	if len(isr)+len(elr) == 0 {
		return p.ISR, p.ELR
	}
	return isr, elr
}

// eligible is the ELR of next, which p becomes: its replicas that were in the ISR or in the ELR and are not in sync any more, while the ISR is too small to commit anything.
func (d *decision) eligible(t *image.Topic, p, next *image.Partition) []protocol.BrokerID {
	if len(next.ISR) >= d.minISR(t, next) {
		return nil
	}
	elr := slices.Concat(p.ELR, p.ISR)
	slices.Sort(elr)
	return slices.DeleteFunc(slices.Compact(elr), func(id protocol.BrokerID) bool {
		return slices.Contains(next.ISR, id) || !slices.Contains(next.Replicas, id)
	})
}

// inMemory reports whether the broker's replicas of a topic acknowledge records that are only in the page cache.
func (s *brokerChange) inMemory(t *image.Topic) bool {
	v := s.settings(t)
	v.DynamicBroker, v.Static = s.view.Config(config.Broker, strconv.Itoa(int(s.broker))), nil // not those of the node that decides
	if s.staticMemory {
		v.Static = memorySettings
	}
	return v.String("ottla.durability") == "memory"
}

var memorySettings = map[string]string{"ottla.durability": "memory"}

// settings is what holds for a topic.
func (d *decision) settings(t *image.Topic) config.Values {
	v := d.broker()
	v.Override = d.view.Config(config.Topic, t.Name)
	return v
}

// elect sets the leader of next, which p becomes: the current one, or else the first replica that may lead. A restarted
// broker comes last.
func (s *brokerChange) elect(t *image.Topic, p, next *image.Partition) {
	can := func(id protocol.BrokerID) bool {
		vouches := slices.Contains(next.ISR, id) || len(next.ISR) == 0 && slices.Contains(next.ELR, id)
		return vouches && s.mayLead(next, id)
	}
	may := func(id protocol.BrokerID) bool { return can(id) && !(s.restarted && id == s.broker) }
	preferred := func(id protocol.BrokerID) bool { return may(id) && !s.brokerState(id, t, next).electedLast() }
	next.Leader = protocol.NoBroker
	if may(p.Leader) {
		next.Leader = p.Leader
	} else if n := slices.IndexFunc(next.Replicas, preferred); n >= 0 {
		next.Leader = next.Replicas[n]
	} else if n := slices.IndexFunc(next.Replicas, may); n >= 0 {
		next.Leader = next.Replicas[n]
	} else if can(s.broker) {
		next.Leader = s.broker
	}
	if next.Leader != protocol.NoBroker {
		if s.lead(t, next); p.Leader == protocol.NoBroker {
			s.replaceDirectories(next, s.registering())
		}
	} else if p.Leader != protocol.NoBroker {
		next.LastKnownELR = []protocol.BrokerID{p.Leader}
	}
}

// lead makes next what a partition is with its leader: one that was not in sync is the only one that is.
func (d *decision) lead(t *image.Topic, next *image.Partition) {
	next.LastKnownELR = nil
	if slices.Contains(next.ISR, next.Leader) {
		return
	}
	next.ISR, next.ELR = []protocol.BrokerID{next.Leader}, without(next.ELR, next.Leader)
	if d.minISR(t, next) <= 1 {
		next.ELR = nil
	}
}

// mayLead tells whether a replica is in service once the broker stands as it does now.
func (s *brokerChange) mayLead(p *image.Partition, id protocol.BrokerID) bool {
	if id == s.broker {
		return s.leads && s.has(p.Directories[slices.Index(p.Replicas, id)])
	}
	return s.serves(p, id)
}

// serves tells whether a broker is up, is to stay, and can read its replica of p.
func (d *decision) serves(p *image.Partition, id protocol.BrokerID) bool {
	at, b := slices.Index(p.Replicas, id), d.view.Broker(id)
	return at >= 0 && b != nil && b.Active() && (unknown(p.Directories[at]) || slices.Contains(b.Dirs, p.Directories[at]))
}

// change adds the record that makes of a partition what next is.
func (d *decision) change(t *image.Topic, n int32, next *image.Partition) *record.PartitionChange {
	if len(next.ELR) > 0 && len(next.ISR) >= d.minISR(t, next) { // other replicas can lower the minimum
		next.ELR = nil
	}
	k := d.zonedDifference(t, &t.Partitions[n], next)
	k.TopicId, k.Partition = t.ID[:], n
	d.records = append(d.records, record.Of(k))
	return k
}

// difference returns the record that turns p into next. An unchanged leader keeps its epoch, unless a replica is
// unassigned. That replica may be added again with an empty log, and the offsets that it reported must not count then.
func difference(p, next *image.Partition) *record.PartitionChange {
	k := &record.PartitionChange{
		Replicas: changed(p.Replicas, next.Replicas), Isr: changed(p.ISR, next.ISR), Elr: changed(p.ELR, next.ELR), LastKnownElr: changed(p.LastKnownELR, next.LastKnownELR),
	}
	if k.Replicas != nil || !slices.Equal(p.Directories, next.Directories) {
		k.Directories = directoryBytes(next.Directories)
	}
	if r := next.Reassignment; r != p.Reassignment {
		k.Adding, k.Removing = &record.BrokerList{}, &record.BrokerList{}
		if r != nil {
			k.Adding, k.Removing, k.Unasked = brokerList(r.Adding), brokerList(r.Removing), r.Unasked
		}
	}
	gone := func(id protocol.BrokerID) bool { return !slices.Contains(next.Replicas, id) }
	if next.Leader != p.Leader || slices.ContainsFunc(p.Replicas, gone) {
		k.Leader = (*int32)(&next.Leader)
	}
	return k
}

// changed is a list that differs from what it was; else nil.
func changed(was, is []protocol.BrokerID) *record.BrokerList {
	if slices.Equal(was, is) {
		return nil
	}
	return brokerList(is)
}

func brokerList(ids []protocol.BrokerID) *record.BrokerList {
	list := &record.BrokerList{Ids: make([]int32, len(ids))}
	for n, id := range ids {
		list.Ids[n] = int32(id)
	}
	return list
}

func without(list []protocol.BrokerID, id protocol.BrokerID) []protocol.BrokerID {
	return slices.DeleteFunc(slices.Clone(list), func(b protocol.BrokerID) bool { return b == id })
}

// leadsAny tells whether a broker leads a partition.
func (d *decision) leadsAny(id protocol.BrokerID) bool {
	for t := range d.view.Topics() {
		for n := range t.Partitions {
			if t.Partitions[n].Leader == id {
				return true
			}
		}
	}
	return false
}
