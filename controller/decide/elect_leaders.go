package decide

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// The kinds of an election.
const (
	preferredElection = 0 // the first replica leads again, if it is in sync
	uncleanElection   = 1 // any replica that is up leads what has no leader
)

var (
	errElectionNotNeeded = protocol.Errorf(kerr.ElectionNotNeeded, "Leader election not needed for topic partition.")
	errNoPreferredLeader = protocol.Errorf(kerr.PreferredLeaderNotAvailable, "The preferred leader was not available.")
	errNoLeaderAtAll     = protocol.Errorf(kerr.EligibleLeadersNotAvailable, "Eligible topic partition leaders are not available.")
)

// electLeaders decides key 43. Each partition succeeds or fails on its own. Of all partitions, those are answered that had no such leader.
func (d *decision) electLeaders(req *kmsg.ElectLeadersRequest) (Outcome, error) {
	if req.Topics != nil && len(req.Topics) == 0 {
		return d.outcome(req.ResponseKind(), false)
	}
	if req.ElectionType != preferredElection && req.ElectionType != uncleanElection {
		return Outcome{}, protocol.Errorf(kerr.InvalidRequest, "Unknown election type %d", req.ElectionType)
	}
	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	if req.Topics == nil {
		for t := range d.view.Live().Topics() {
			reply := kmsg.ElectLeadersResponseTopic{Topic: t.Name}
			for n := range t.Partitions {
				if err := d.electUnnamed(t, int32(n), req.ElectionType); !errors.Is(err, kerr.ElectionNotNeeded) {
					reply.Partitions = append(reply.Partitions, elected(int32(n), err))
				}
			}
			resp.Topics = append(resp.Topics, reply)
		}
		return d.divisible(resp)
	}
	for _, topic := range req.Topics {
		reply := kmsg.ElectLeadersResponseTopic{Topic: topic.Topic}
		answers := map[int32]error{}
		for _, n := range topic.Partitions {
			err, twice := answers[n]
			if !twice {
				err = d.electNamed(topic.Topic, n, req.ElectionType)
				answers[n] = err
			}
			reply.Partitions = append(reply.Partitions, elected(n, err))
		}
		resp.Topics = append(resp.Topics, reply)
	}
	return d.divisible(resp)
}

// electUnnamed is electLeader for a request that asks for all partitions.
func (d *decision) electUnnamed(t *image.Topic, n int32, kind int8) error {
	protected := d.protectionOf(t.Name)
	if kind == uncleanElection && protected != nil && t.Partitions[n].Leader == protocol.NoBroker {
		return protected.electionError()
	}
	return d.electLeader(t, n, kind)
}

func (d *decision) electNamed(topic string, n int32, kind int8) error {
	t := d.view.Live().Topic(topic)
	switch {
	case t == nil:
		return protocol.Errorf(kerr.UnknownTopicOrPartition, "No such topic as %s", topic)
	case d.view.Partition(t.ID, n) == nil:
		return protocol.Errorf(kerr.UnknownTopicOrPartition, "No such partition as %s-%d", topic, n)
	}
	err := d.electLeader(t, n, kind)
	// Naming a partition in an unclean election is how an operator accepts the loss of all its records.
	if p := &t.Partitions[n]; err == errNoLeaderAtAll && p.LostWith(d.view) != protocol.NoBroker {
		if at := d.emptied(p); at >= 0 {
			d.changeLeader(t, n, p.Replicas[at])
			return nil
		}
	}
	return err
}

func elected(partition int32, err error) kmsg.ElectLeadersResponseTopicPartition {
	return kmsg.ElectLeadersResponseTopicPartition{Partition: partition, ErrorCode: protocol.ErrorCode(err), ErrorMessage: protocol.ErrorMessage(err)}
}

// electLeader adds the record of one partition, or tells why there is none.
func (d *decision) electLeader(t *image.Topic, n int32, kind int8) error {
	p := &t.Partitions[n]
	at := 0
	switch {
	case kind == preferredElection && p.Leader == p.Replicas[0], kind == uncleanElection && p.Leader != protocol.NoBroker:
		return errElectionNotNeeded
	case kind == preferredElection:
		if !slices.Contains(p.ISR, p.Replicas[0]) || !d.keepsUp(p, p.Replicas[0]) {
			return errNoPreferredLeader
		}
	default:
		if at = d.survivor(p); at < 0 {
			return errNoLeaderAtAll
		}
	}
	d.changeLeader(t, n, p.Replicas[at])
	return nil
}

// changeLeader adds the record that makes a replica the leader, whether it is in sync or not.
func (d *decision) changeLeader(t *image.Topic, n int32, leader protocol.BrokerID) {
	p := &t.Partitions[n]
	if protected := d.protectionOf(t.Name); protected != nil && p.Leader == protocol.NoBroker {
		protected.noteLoss(d)
	}
	if p.Leader == protocol.NoBroker {
		d.records = append(d.records, d.view.LossRecords(t, n)...)
	}
	next := new(*p)
	next.Leader = leader
	d.lead(t, next)
	next.Directories = d.settled(p, next.ISR).Directories
	if p.Leader == protocol.NoBroker {
		if p.DirectoryGone(d.view, leader) {
			setDirectory(next, slices.Index(p.Replicas, leader), onlyOf(d.view.Broker(leader).Dirs))
		}
		next.ELR = filter(next.ELR, func(id protocol.BrokerID) bool { return !p.DirectoryGone(d.view, id) })
		d.replaceDirectories(next, protocol.NoBroker)
	}
	d.change(t, n, next)
}

// survivor is survivorAmong all replicas.
func (d *decision) survivor(p *image.Partition) int {
	return d.survivorAmong(p, func(protocol.BrokerID) bool { return true })
}

// ElectPreferred returns at most so many leaderships to preferred replicas that are in sync and ready. It includes
// internal topics only if coordinators may move.
func ElectPreferred(
	env Env, v *image.Image, most int, ready func(protocol.BrokerID) bool, coordinators bool,
) []*record.Record {
	d := &decision{Env: env, view: v}
	for t := range v.Topics() {
		if protocol.IsInternal(t.Name) && !coordinators {
			continue
		}
		for n := range t.Partitions {
			p := &t.Partitions[n]
			preferred := p.Replicas[0]
			displaced := p.Leader != protocol.NoBroker && p.Leader != preferred
			if !displaced || !ready(preferred) || d.brokerState(preferred, t, p).electedLast() {
				continue
			}
			if d.electLeader(t, int32(n), preferredElection) == nil && len(d.records) == most {
				return d.records
			}
		}
	}
	return d.records
}
