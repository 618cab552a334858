package decide

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
)

// alterPartitions decides key 56: a broker proposes who is in sync with the partitions that it leads (KIP-497), each member with the epoch in which it was seen (KIP-903). Each partition
// succeeds or fails on its own.
//
// A proposal that puts the last replica in sync that a reassignment adds also ends that.
//
// Differs from Apache Kafka: proposing the current ISR raises the partition epoch too. A leader does that to make sure
// that an earlier proposal, whose outcome it has not learned, can no longer be committed.
func (d *decision) alterPartitions(req *kmsg.AlterPartitionRequest) (Outcome, error) {
	if req.Version < 3 {
		return Outcome{}, protocol.Errorf(kerr.UnsupportedVersion,
			"The controller requires AlterPartition version 3 or later.")
	}
	resp := req.ResponseKind().(*kmsg.AlterPartitionResponse)
	if err := d.checkBrokerEpoch(req.BrokerID, req.BrokerEpoch); err != nil {
		resp.ErrorCode = protocol.ErrorCode(err)
		return d.outcome(resp, false)
	}
	altered := map[*image.Partition]bool{}
	for _, t := range req.Topics {
		reply := kmsg.NewAlterPartitionResponseTopic()
		reply.TopidID = t.TopicID
		for n := range t.Partitions {
			answer := kmsg.NewAlterPartitionResponseTopicPartition()
			answer.Partition = t.Partitions[n].Partition
			answer.ErrorCode = protocol.ErrorCode(d.alterPartition(protocol.BrokerID(req.BrokerID), t.TopicID, &t.Partitions[n], &answer, altered))
			reply.Partitions = append(reply.Partitions, answer)
		}
		resp.Topics = append(resp.Topics, reply)
	}
	return d.divisible(resp)
}

// alterPartition adds the record of one partition and tells what the partition is from then on. altered is those that this request has changed.
func (d *decision) alterPartition(by protocol.BrokerID, topic protocol.TopicID, req *kmsg.AlterPartitionRequestTopicPartition, answer *kmsg.AlterPartitionResponseTopicPartition, altered map[*image.Partition]bool) error {
	t, p := d.view.TopicByID(topic), d.view.Partition(topic, req.Partition)
	switch {
	case t == nil:
		return kerr.UnknownTopicID
	case p == nil:
		return kerr.UnknownTopicOrPartition
	case altered[p]: // whose epoch is another one by now
		return kerr.InvalidUpdateVersion
	}
	isr, err := d.checkProposal(by, p, req)
	if err != nil {
		return err
	}
	if d.addsUnfit(t, p, isr) {
		return kerr.IneligibleReplica
	}
	altered[p] = true
	next := d.settled(p, isr)
	next.ISR = isr
	d.conclude(t, p, next)
	k := d.change(t, req.Partition, next)
	k.Isr = brokerList(next.ISR) // a change even if it is the same
	if next.Leader != p.Leader {
		return kerr.NewLeaderElected // the proposal has ended a reassignment, and its leader is no replica any more
	}
	answer.LeaderID, answer.LeaderEpoch, answer.PartitionEpoch, answer.ISR = int32(p.Leader), int32(p.LeaderEpoch), int32(p.PartitionEpoch)+1, k.Isr.Ids
	if k.Leader != nil {
		answer.LeaderEpoch++
	}
	return nil
}

// checkProposal gives the proposed ISR in ascending order, as Apache Kafka has it from then on. Its errors are those of Apache Kafka, in the same order.
func (d *decision) checkProposal(by protocol.BrokerID, p *image.Partition, req *kmsg.AlterPartitionRequestTopicPartition) (isr []protocol.BrokerID, err error) {
	switch {
	case req.LeaderEpoch > int32(p.LeaderEpoch), req.PartitionEpoch > int32(p.PartitionEpoch):
		return nil, kerr.NotController // a newer active controller has made that epoch
	case req.LeaderEpoch < int32(p.LeaderEpoch):
		return nil, kerr.FencedLeaderEpoch
	case by != p.Leader:
		return nil, kerr.InvalidRequest
	case req.PartitionEpoch < int32(p.PartitionEpoch):
		return nil, kerr.InvalidUpdateVersion
	}
	epochs := make(map[protocol.BrokerID]int64, len(req.NewEpochISR))
	for _, m := range req.NewEpochISR {
		epochs[protocol.BrokerID(m.BrokerID)] = m.BrokerEpoch
	}
	for _, id := range p.Replicas {
		if _, in := epochs[id]; in {
			isr = append(isr, id)
		}
	}
	if len(isr) != len(req.NewEpochISR) || !slices.Contains(isr, p.Leader) { // a stranger, or one of them twice
		return nil, kerr.InvalidRequest
	}
	for _, id := range isr {
		// A broker that has restarted since the leader saw it may have lost records. As in Kafka, -1 matches any epoch.
		if !d.serves(p, id) || epochs[id] != -1 && int64(d.view.Broker(id).Epoch) != epochs[id] {
			return nil, kerr.IneligibleReplica
		}
	}
	slices.Sort(isr)
	return isr, nil
}

// settled is p once these replicas are in sync: none of them is being copied any more.
func (d *decision) settled(p *image.Partition, isr []protocol.BrokerID) *image.Partition {
	next := *p
	next.Directories = slices.Clone(p.Directories)
	for n, id := range p.Replicas {
		if p.Directories[n] == image.Copying && slices.Contains(isr, id) {
			next.Directories[n] = onlyOf(d.view.Broker(id).Dirs)
		}
	}
	return &next
}

func directoryBytes(ids []protocol.DirectoryID) (b []byte) {
	for _, id := range ids {
		b = append(b, id[:]...)
	}
	return b
}
