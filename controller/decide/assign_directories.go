package decide

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
)

// assignDirectories decides key 73: a broker says in which of its log directories its replicas are (KIP-858). Each partition succeeds or fails on its own.
//
// One in a directory that is not online is lost: others lead, as if the directory had failed with it.
// In image.Lost it is discarded (corrupt_replica.go).
func (d *decision) assignDirectories(req *kmsg.AssignReplicasToDirsRequest) (Outcome, error) {
	resp := req.ResponseKind().(*kmsg.AssignReplicasToDirsResponse)
	if err := d.checkBrokerEpoch(req.BrokerID, req.BrokerEpoch); err != nil {
		resp.ErrorCode = protocol.ErrorCode(err)
		return d.outcome(resp, false)
	}
	b := d.view.Broker(protocol.BrokerID(req.BrokerID))
	assigned := map[*image.Partition]bool{}
	for _, dir := range req.Directories {
		inDir := kmsg.NewAssignReplicasToDirsResponseDirectory()
		inDir.ID = dir.ID
		for _, t := range dir.Topics {
			reply := kmsg.NewAssignReplicasToDirsResponseDirectoryTopic()
			reply.TopicID = t.TopicID
			for _, p := range t.Partitions {
				err := d.assignDirectory(b, dir.ID, t.TopicID, p.Partition, assigned)
				reply.Partitions = append(reply.Partitions, kmsg.AssignReplicasToDirsResponseDirectoryTopicPartition{Partition: p.Partition, ErrorCode: protocol.ErrorCode(err)})
			}
			inDir.Topics = append(inDir.Topics, reply)
		}
		resp.Directories = append(resp.Directories, inDir)
	}
	return d.divisible(resp)
}

// assignDirectory adds the record of one replica, if it is one, and not there already. One that is still being copied gets its directory when it is in sync (settled). assigned is those that this request has changed.
func (d *decision) assignDirectory(b *image.Broker, dir protocol.DirectoryID, topic protocol.TopicID, n int32, assigned map[*image.Partition]bool) error {
	t, p := d.view.TopicByID(topic), d.view.Partition(topic, n)
	switch {
	case t == nil:
		return kerr.UnknownTopicID
	case p == nil:
		return kerr.UnknownTopicOrPartition
	case !slices.Contains(p.Replicas, b.ID):
		return kerr.NotLeaderForPartition // in Kafka's words: NOT_LEADER_OR_FOLLOWER
	case dir == image.Lost || dir.IsZero():
		return d.discardOrRecreate(b, dir, t, n)
	case reserved(dir), assigned[p]:
		return kerr.InvalidRequest
	}
	at := slices.Index(p.Replicas, b.ID)
	if p.Directories[at] == dir || p.Directories[at] == image.Copying || p.Directories[at] == image.Lost {
		return nil
	}
	// What the broker has found in another directory is an older copy, as on a disk that has returned.
	// It must not inherit the lost copy's place in the ISR or the ELR.
	if p.DirectoryGone(d.view, b.ID) && isEligible(p, b.ID) && p.Directories[at] != image.Unlocated {
		return nil
	}
	assigned[p] = true
	next := new(*p)
	next.Directories = slices.Clone(p.Directories)
	next.Directories[at] = dir
	s := brokerChange{decision: d, broker: b.ID, leads: b.Active(), online: b.Dirs}
	if !s.has(dir) {
		next.ISR, next.ELR = s.leave(t, p, true)
	}
	s.elect(t, p, next)
	d.change(t, n, next)
	return nil
}
