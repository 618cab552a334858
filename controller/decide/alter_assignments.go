package decide

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// alterAssignments decides key 45: gives partitions other replicas, or takes that back while it is under way (KIP-455). Each partition succeeds or fails on its own.
//
// The balancer then leaves the changed topics alone for some time: see protectPlacement.
//
// Differs from Apache Kafka: a reassignment that takes the place of another one under way is reckoned from what was there before both. There, one back to the first replicas never ends, as it waits for replicas that it removes.
func (d *decision) alterAssignments(req *kmsg.AlterPartitionAssignmentsRequest) (Outcome, error) {
	resp := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	if len(req.Topics) == 0 {
		resp.ErrorMessage = new("") // as Kafka says it
		return d.outcome(resp, false)
	}
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	fixed := req.Version >= 1 && !req.AllowReplicationFactorChange
	decided := map[*image.Partition]int{}
	changed := map[string]bool{} // by each topic of which a partition was accepted
	for _, t := range req.Topics {
		reply := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		reply.Topic = t.Topic
		for _, p := range t.Partitions {
			before := len(d.records)
			err := d.alterAssignment(t.Topic, p.Partition, p.Replicas, fixed, decided)
			if err == nil {
				changed[t.Topic] = changed[t.Topic] || len(d.records) > before
			}
			answer := kmsg.AlterPartitionAssignmentsResponseTopicPartition{Partition: p.Partition, ErrorCode: protocol.ErrorCode(err)}
			if err != kerr.NoReassignmentInProgress { // which Kafka tells without words
				answer.ErrorMessage = protocol.ErrorMessage(err)
			}
			reply.Partitions = append(reply.Partitions, answer)
		}
		resp.Topics = append(resp.Topics, reply)
	}
	d.records = slices.DeleteFunc(d.records, func(r *record.Record) bool { return r == nil })
	d.protectPlacement(&req.UnknownTags, changed)
	return d.divisible(resp)
}

// alterAssignment adds the record of one partition; where the request names it twice, that of the first time becomes nil. decided has their places. fixed says that it has to keep the number of its replicas.
func (d *decision) alterAssignment(topic string, n int32, target []int32, fixed bool, decided map[*image.Partition]int) error {
	t := d.view.Live().Topic(topic)
	if t == nil {
		return protocol.Errorf(kerr.UnknownTopicOrPartition, "Unable to find a topic named %s.", topic)
	}
	p := d.view.Partition(t.ID, n)
	if p == nil {
		return protocol.Errorf(kerr.UnknownTopicOrPartition, "Unable to find partition %s:%d.", topic, n)
	}
	next, err := d.target(t, n, target, fixed)
	if err != nil {
		return err
	}
	if at, twice := decided[p]; twice {
		d.records[at] = nil
		delete(decided, p)
	}
	d.conclude(t, p, next)
	if !same(p, next) {
		decided[p] = len(d.records)
		d.change(t, n, next)
	}
	return nil
}

// target is a partition on its way to the replicas wanted, nil for those that it had before a reassignment.
func (d *decision) target(t *image.Topic, n int32, wanted []int32, fixed bool) (*image.Partition, error) {
	next := new(t.Partitions[n])
	if wanted == nil {
		return next, d.revert(t, n, next)
	}
	if err := d.checkReplicas(wanted, -1); err != nil {
		return nil, err
	}
	factor := next.TargetFactor()
	if fixed && factor != len(wanted) {
		return nil, protocol.Errorf(kerr.InvalidReplicationFactor, "The replication factor is changed from %d to %d", factor, len(wanted))
	}
	if len(wanted) > d.mostReplicas() {
		return nil, protocol.Errorf(kerr.InvalidReplicaAssignment,
			"The replication factor must be 1 until every node is upgraded to a version that supports replication.")
	}
	if factor != len(wanted) {
		before := d.view.ShapeOf(t)
		before.Replicas = factor
		after := before
		after.Replicas = len(wanted)
		if err := d.checkRules(after, &before); err != nil {
			return nil, err
		}
		d.noteFactor(t, factor, len(wanted))
	}
	reassign(next, brokerIDs(wanted), false)
	return next, nil
}

// isAllThatRemain reports whether a low replication factor is just the number of brokers that are not drained. Such a
// factor is a step in shrinking the cluster, and must not outlast that.
func (d *decision) isAllThatRemain(factor int) bool {
	remaining := 0
	for _, b := range d.view.Brokers() {
		if !d.drained(b.ID) {
			remaining++
		}
	}
	return factor == remaining && remaining < len(d.view.Brokers())
}

// noteFactor decides whether the cluster may raise a replication factor that a client changes.
func (d *decision) noteFactor(t *image.Topic, before, after int) {
	if d.taken[t.ID] {
		return
	}
	if d.taken == nil {
		d.taken = map[protocol.TopicID]bool{}
	}
	d.taken[t.ID] = true
	isLowered := after < min(before, standardFactor)
	chosen := isLowered && d.isAllThatRemain(after)
	if chosen != t.ReplicationChosen {
		d.records = append(d.records, record.Of(&record.TopicChange{TopicId: t.ID[:], ReplicationChosen: chosen}))
	}
	d.records = append(d.records, d.view.LoweredRecords(t.ID, isLowered && !chosen)...)
}

// releaseLoweredFactors follows a broker's unregistration. A lowered factor that now needs all remaining brokers has
// turned out to be a step in shrinking the cluster, although no broker was drained at the time.
func (d *decision) releaseLoweredFactors() {
	remaining := len(d.view.Brokers()) - 1
	for t := range d.view.Topics() {
		if d.view.WasLowered(t.ID) && t.Partitions[0].TargetFactor() >= remaining {
			d.records = append(d.records, record.Of(&record.TopicChange{TopicId: t.ID[:], ReplicationChosen: true}))
			d.records = append(d.records, d.view.LoweredRecords(t.ID, false)...)
		}
	}
}

// revert takes the replicas out again that a reassignment adds. If nobody else is in sync, that may take the only copy that can be read, and has to be allowed: who is only eligible may be gone.
func (d *decision) revert(t *image.Topic, n int32, next *image.Partition) error {
	r := next.Reassignment
	if r == nil {
		return kerr.NoReassignmentInProgress
	}
	stays := func(id protocol.BrokerID) bool { return !slices.Contains(r.Adding, id) }
	next.ISR, next.ELR, next.Reassignment = filter(next.ISR, stays), filter(next.ELR, stays), nil
	hold(next, filter(next.Replicas, stays))
	if len(next.ISR) > 0 {
		return nil
	}
	allowed := func(id protocol.BrokerID) bool { return d.allowsUnclean(t, id) }
	at := d.survivorAmong(next, allowed)
	if at < 0 {
		at = slices.IndexFunc(next.Replicas, allowed)
	}
	if at < 0 {
		return protocol.Errorf(kerr.InvalidReplicaAssignment, "Unable to revert partition assignment for %s:%d because it would require an unclean leader election.", t.Name, n)
	}
	d.records = append(d.records, d.view.LossRecords(t, n)...)
	next.ISR = []protocol.BrokerID{next.Replicas[at]}
	return nil
}

// same tells whether next is what p is.
func same(p, next *image.Partition) bool {
	return next.Leader == p.Leader && next.Reassignment == p.Reassignment && slices.Equal(next.Replicas, p.Replicas) && slices.Equal(next.ISR, p.ISR) && slices.Equal(next.ELR, p.ELR)
}

func brokerIDs(ids []int32) []protocol.BrokerID {
	out := make([]protocol.BrokerID, len(ids))
	for n, id := range ids {
		out[n] = protocol.BrokerID(id)
	}
	return out
}
