package decide

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
)

// A broker with damage in a replica gives that up, and begins it anew later: it assigns the replica (key 73) to image.Lost, and then to no directory in particular. In between it is neither in sync nor eligible, and does not lead.

// Assignment is the request of a broker that its replicas are in a directory; Assigned gives an error for each of them, or one for the whole.
func Assignment(by protocol.BrokerID, epoch protocol.BrokerEpoch, to protocol.DirectoryID, replicas []protocol.TopicIDPartition) *kmsg.AssignReplicasToDirsRequest {
	req, dir := kmsg.NewPtrAssignReplicasToDirsRequest(), kmsg.NewAssignReplicasToDirsRequestDirectory()
	req.BrokerID, req.BrokerEpoch, dir.ID = int32(by), int64(epoch), to
	for _, r := range replicas {
		t := kmsg.NewAssignReplicasToDirsRequestDirectoryTopic()
		t.TopicID, t.Partitions = r.ID, []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{Partition: r.Partition}}
		dir.Topics = append(dir.Topics, t)
	}
	req.Directories = append(req.Directories, dir)
	return req
}

// Assigned reads the answer to an Assignment.
func Assigned(resp kmsg.Response, err error) (each []error, _ error) {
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

// mend takes a replica out of service, or back. One that is given up already, or was never, stays as it is.
func (d *decision) mend(b *image.Broker, to protocol.DirectoryID, t *image.Topic, n int32) error {
	p := &t.Partitions[n]
	at := slices.Index(p.Replicas, b.ID)
	if lost := p.Directories[at] == image.Lost; lost == (to == image.Lost) {
		return nil
	} else if !lost {
		return d.giveUp(t, n, b, at)
	}
	next := *p
	next.Directories = slices.Clone(p.Directories)
	next.Directories[at] = onlyOf(b.Dirs)
	d.change(t, n, &next)
	return nil
}

// giveUp takes a replica of b out of service, the one at that place. ELIGIBLE_LEADERS_NOT_AVAILABLE if nobody else can lead: then nothing changes, as the damaged replica may be the best that there is.
// The leader epoch ends even if the leader stays: what the broker has told of the old replica must not count for the new one.
func (d *decision) giveUp(t *image.Topic, n int32, b *image.Broker, at int) error {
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
