package sim

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/protocol"
)

// This file has the nodes that return under their id with an empty disk, or with one that was taken
// away earlier, and the invariants that go with them.

// replacement is what a node knows about its changes of disk.
type replacement struct {
	happened bool         // the node has had another disk
	waiting  bool         // this disk was empty, and the active controller has not admitted it yet
	removed  *removedDisk // the previous disk, which may return
}

// removedDisk is a disk that is in no node, with what the checker knows about it.
type removedDisk struct {
	disk       *disk
	controller *controller
	promised   promises
}

// wipeOne gives a node an empty disk.
func (s *simulation) wipeOne() {
	n := s.someone()
	if n == nil || !s.mayRemoveDisk(n) {
		return
	}
	s.cover.Wipes++
	s.say("%d loses its disk", n.number)
	n.removeDisk()
	n.controller, n.promised, n.disk, n.replacement.waiting = nil, newPromises(), newDisk(), true
	if s.plan.relocations > 0 && s.dice.IntN(2) == 0 {
		n.relocate()
	}
	n.restartLater()
}

// returnDisk swaps a node's disk for its previous one, as after the wrong volume was mounted.
func (s *simulation) returnDisk(n *node) {
	if !n.up || n.replacement.removed == nil || !s.mayRemoveDisk(n) {
		return
	}
	s.cover.DisksReturned++
	s.say("%d gets its previous disk back", n.number)
	old := n.replacement.removed
	n.removeDisk()
	n.controller, n.promised, n.disk, n.replacement.waiting = old.controller, old.promised, old.disk, false
	s.diskless.diskReturned(n)
	delete(s.judge.wiped, n.raftID())
	s.net.home[n.raftID()] = n
	n.restartLater()
}

// mayRemoveDisk reports whether the quorum survives without a node's disk. Partitions need not: some
// are meant to lose their only copy. A corrupt replica has to be repaired from an intact one first.
func (s *simulation) mayRemoveDisk(n *node) bool {
	m := &s.judge.members[len(s.judge.members)-1]
	lost := 0
	for _, id := range m.voters {
		if id == n.raftID() || s.net.home[id] == nil {
			lost++
		}
	}
	return len(m.outgoing) == 0 && lost <= (len(m.voters)-1)/2 && !s.changing() && !s.data.hasRot()
}

func (n *node) removeDisk() {
	s := n.s
	delete(s.net.home, n.raftID())
	s.judge.wiped[n.raftID()] = n.controller
	n.down()
	s.data.powerCut(n)
	n.disk.kill()
	n.joins, n.replacement.happened = true, true
	n.replacement.removed = &removedDisk{n.disk, n.controller, n.promised}
}

func (d *data) hasRot() bool {
	return d != nil && slices.ContainsFunc(d.topics, func(t *topic) bool {
		return slices.ContainsFunc(t.logs, func(l *ledger) bool { return l.rot != nil })
	})
}

// onRegisteredDisks reports whether each of the brokers has the disk that it is registered with.
func (s *simulation) onRegisteredDisks(ids []protocol.BrokerID) bool {
	img := s.judge.images[s.judge.end()]
	return !slices.ContainsFunc(ids, func(id protocol.BrokerID) bool {
		return !slices.Contains(img.Broker(id).Dirs, s.nodes[id-1].directory())
	})
}

// keepJoined sends Join for each node whose id is not bound to its disk, as package membership does
// at the start and in its searches.
func (s *simulation) keepJoined() {
	s.after(registerEvery, s.keepJoined)
	img := s.judge.images[s.judge.end()]
	for _, n := range s.nodes {
		switch {
		case !n.up || !n.replacement.happened:
		case img.MetadataLevel() < 2: // ids are not bound to directories yet
			n.replacement.waiting = false
		case n.replacement.waiting || boundToAnother(img, n.id, n.directory()):
			req := &decide.JoinRequest{Node: protocol.Node{ID: n.id, Directory: n.directory()}}
			s.forward(n, req, func(resp kmsg.Response, err error) {
				switch {
				case err != nil:
				case resp.(*decide.JoinResponse).Err != nil:
					s.cover.JoinsRefused++
				case n.replacement.waiting:
					s.cover.Rejoins++
					n.replacement.waiting = false
				}
			})
		}
	}
}

func boundToAnother(img *image.Image, id protocol.BrokerID, directory protocol.DirectoryID) bool {
	bound, ok := img.Assigned(id)
	return ok && bound != directory
}

// resolveLosses plays the operator of partitions whose only complete copy is on a removed disk. It
// puts the previous disk back, or accepts the loss. It goes on after the faults have ended.
func (s *simulation) resolveLosses() {
	s.after(time.Second+s.about(time.Second), s.resolveLosses)
	img, mayReturn := s.judge.images[s.judge.end()], s.dice.IntN(2) == 0
	for t := range img.Topics() {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			id, leader := p.LostWith(img), s.client.leader()
			if id == protocol.NoBroker || leader == nil || !s.onRegisteredDisks([]protocol.BrokerID{id}) {
				continue
			}
			node := s.nodes[id-1]
			if mayReturn && slices.Contains(p.Directories, directoryOf(node.replacement.removed.controller.raftID)) {
				s.returnDisk(node)
				continue
			}
			s.judge.copies.accepted[protocol.TopicIDPartition{ID: t.ID, Partition: int32(n)}] = true
			req := kmsg.NewPtrElectLeadersRequest()
			req.Version, req.ElectionType = 2, 1
			req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: t.Name, Partitions: []int32{int32(n)}}}
			s.forward(leader, req, func(kmsg.Response, error) {})
		}
	}
}

// copies is the checker's own record of which disks hold complete copies. It does not rely on the
// directories that the controller keeps in a partition.
type copies struct {
	// disks has, for each replica in an ISR or ELR, the disk that its broker had when it got there.
	disks    map[protocol.TopicIDPartition]map[protocol.BrokerID]protocol.DirectoryID
	lost     map[protocol.TopicIDPartition]bool // the only complete copy is on a removed disk
	accepted map[protocol.TopicIDPartition]bool // the operator has accepted that loss
}

func newCopies() copies {
	return copies{
		disks: map[protocol.TopicIDPartition]map[protocol.BrokerID]protocol.DirectoryID{},
		lost:  map[protocol.TopicIDPartition]bool{}, accepted: map[protocol.TopicIDPartition]bool{},
	}
}

// noEmptyReplicaIsElected: a broker leads only on the disk with which it got into the ISR. On another
// disk it is in neither the ISR nor the ELR, unless it is there alone, as the mark of a lost copy.
func (j *judge) noEmptyReplicaIsElected(img *image.Image) {
	for t := range img.Topics() {
		for n := range t.Partitions {
			id, p := protocol.TopicIDPartition{ID: t.ID, Partition: int32(n)}, &t.Partitions[n]
			if len(j.copies.disks[id]) > 0 && p.Leader != protocol.NoBroker && j.wasOffline(img, id) {
				j.onlineAgain(img, id, p)
			}
			j.checkCopies(img, t.Name, id, p)
		}
	}
}

func (j *judge) wasOffline(img *image.Image, id protocol.TopicIDPartition) bool {
	return j.images[img.Offset()-1].Partition(id.ID, id.Partition).Leader == protocol.NoBroker
}

// onlineAgain follows a partition that was offline and has a leader. The operator's request can arrive
// late, so any unclean election of a partition that it named is excused.
func (j *judge) onlineAgain(img *image.Image, id protocol.TopicIDPartition, p *image.Partition) {
	c := &j.copies
	switch complete := c.disks[id][p.Leader] == img.Broker(p.Leader).Dirs[0]; {
	case complete && c.lost[id]:
		j.s.cover.OnlyCopiesReturned++
	case complete:
	case c.accepted[id]:
		j.s.cover.LossesAccepted++
		delete(c.disks, id)
		if d := j.s.data; d != nil && d.ledger(id.ID, 0) != nil {
			d.ledger(id.ID, int(id.Partition)).abandoned = p.LeaderEpoch - 1
		}
	default:
		j.failf("NoEmptyReplicaIsElected: at offset %d broker %d leads without a complete copy: %+v",
			img.Offset(), p.Leader, *p)
	}
	delete(c.lost, id)
}

func (j *judge) checkCopies(img *image.Image, topic string, id protocol.TopicIDPartition, p *image.Partition) {
	before, eligible := j.copies.disks[id], slices.Concat(p.ISR, p.ELR)
	disks := make(map[protocol.BrokerID]protocol.DirectoryID, len(eligible))
	for _, broker := range eligible {
		now := img.Broker(broker).Dirs[0]
		then, known := before[broker]
		if !known {
			then = now
		}
		switch disks[broker] = then; {
		case then == now:
		case broker == p.Leader || len(eligible) > 1:
			j.failf("NoEmptyReplicaIsElected: at offset %d broker %d counts for %s-%d with another disk: %+v",
				img.Offset(), broker, topic, id.Partition, *p)
		case !j.copies.lost[id]:
			j.s.cover.OnlyCopiesLost++
			j.copies.lost[id] = true
		}
	}
	j.copies.disks[id] = disks
}

// newVotersHaveTheLog: a member gets a vote only when its log reaches the entry that made it a member.
func (j *judge) newVotersHaveTheLog(was, next *members) {
	for _, id := range next.voters {
		if was.index == 0 || slices.Contains(was.voters, id) {
			continue
		}
		since := len(j.members)
		for since > 1 && j.members[since-1].includes(id) {
			since--
		}
		c := j.wiped[id]
		if c == nil {
			c = j.s.net.home[id].controller
		}
		if c.n.replacement.happened {
			j.s.cover.VotesRegained++
		}
		last, _ := c.storage.LastIndex() // never fails
		if since == len(j.members) || last < j.members[since].index {
			j.failf("NewVotersHaveTheLog: %x votes from entry %d on, and its log ends at %d", id, next.index, last)
		}
	}
}
