package decide

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
)

// A broker replaces a corrupt replica with two AssignReplicasToDirs requests (key 73):
//
//  1. It assigns the replica to the directory image.Lost. The controller *discards* it: the replica leaves the ISR and
//     the ELR, and does not lead. The broker then deletes its log.
//  2. It assigns the replica to the zero directory id, which means any directory. The controller *recreates* it, as an
//     empty follower that copies the leader's log.

// NewAssignDirsRequest returns a broker's request to assign its replicas to one directory.
func NewAssignDirsRequest(
	by protocol.BrokerID, epoch protocol.BrokerEpoch, to protocol.DirectoryID, replicas []protocol.TopicIDPartition,
) *kmsg.AssignReplicasToDirsRequest {
	req, dir := kmsg.NewPtrAssignReplicasToDirsRequest(), kmsg.NewAssignReplicasToDirsRequestDirectory()
	req.BrokerID, req.BrokerEpoch, dir.ID = int32(by), int64(epoch), to
	for _, r := range replicas {
		t := kmsg.NewAssignReplicasToDirsRequestDirectoryTopic()
		t.TopicID = r.ID
		t.Partitions = []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{Partition: r.Partition}}
		dir.Topics = append(dir.Topics, t)
	}
	req.Directories = append(req.Directories, dir)
	return req
}

// AssignDirsErrors reads the response to a NewAssignDirsRequest. It returns an error or nil for each replica, in
// their order, or else the error of the whole request.
func AssignDirsErrors(resp kmsg.Response, err error) (each []error, _ error) {
	if err != nil {
		return nil, err
	}
	r := resp.(*kmsg.AssignReplicasToDirsResponse)
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return nil, err
	}
	for _, t := range r.Directories[0].Topics {
		each = append(each, kerr.ErrorForCode(t.Partitions[0].ErrorCode))
	}
	return each, nil
}

// discardOrRecreate takes step 1 if to is image.Lost, and otherwise step 2. Repeating a step changes nothing.
func (d *decision) discardOrRecreate(b *image.Broker, to protocol.DirectoryID, t *image.Topic, n int32) error {
	p := &t.Partitions[n]
	at := slices.Index(p.Replicas, b.ID)
	if lost := p.Directories[at] == image.Lost; lost == (to == image.Lost) {
		return nil
	} else if !lost {
		return d.discardReplica(t, n, b, at)
	}
	next := *p
	next.Directories = slices.Clone(p.Directories)
	next.Directories[at] = onlyOf(b.Dirs)
	d.change(t, n, &next)
	return nil
}

// discardReplica discards p.Replicas[at], which is on b. If no other replica can lead, it changes nothing and
// returns ELIGIBLE_LEADERS_NOT_AVAILABLE, because the corrupt replica may be the best one left.
//
// The leader epoch rises even if the leader stays, so that the offsets which the old replica has acknowledged do not
// count for the new one.
func (d *decision) discardReplica(t *image.Topic, n int32, b *image.Broker, at int) error {
	p := &t.Partitions[n]
	next := *p
	next.Directories = slices.Clone(p.Directories)
	next.Directories[at] = image.Lost
	next.ISR = without(p.ISR, b.ID)
	next.ELR = without(d.eligible(t, p, &next), b.ID)
	(&brokerChange{decision: d, broker: protocol.NoBroker}).elect(t, p, &next)
	if next.Leader == protocol.NoBroker {
		return kerr.EligibleLeadersNotAvailable
	}
	if k := d.change(t, n, &next); k.Leader == nil {
		k.Leader = (*int32)(&next.Leader)
	}
	return nil
}
