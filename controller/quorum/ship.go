package quorum

import (
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"ottla/controller/raftlog"
)

// raftStorage is the storage as raft sees it.
type raftStorage struct {
	*raftlog.Storage
	q *Machine
}

// Snapshot implements raft.Storage. A member ignores a snapshot that does not list it, so a new one is written first.
// Raft asks again with the next heartbeat.
func (s raftStorage) Snapshot() (*pb.Snapshot, error) {
	if s.q.Reencrypting() && s.q.snapshot.writing { // until then the erasure may need that node for a majority
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	newest := s.SnapshotMetadata().GetConfState()
	if !covers(newest, s.q.conf) {
		s.q.snapshot.wanted = true
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	state := &s.q.snapshot
	if state.shipping.GetMetadata().GetIndex() != s.SnapshotMetadata().GetIndex() {
		snapshot, err := s.Storage.Snapshot()
		if err != nil {
			s.q.failed = err // raft would panic
			return nil, raft.ErrSnapshotTemporarilyUnavailable
		}
		state.shipping = snapshot
	}
	return &pb.Snapshot{Data: state.shipping.GetData(), Metadata: proto.CloneOf(s.SnapshotMetadata())}, nil
}

// releaseShipped frees the snapshot's bytes after the last transfer.
func (q *Machine) releaseShipped() {
	if len(q.shipped) == 0 {
		q.snapshot.shipping = nil
	}
}

// covers tells whether every member of now is one of then.
func covers(then, now *pb.ConfState) bool {
	known := slices.Concat(then.GetVoters(), then.GetLearners(), then.GetVotersOutgoing())
	for _, ids := range [][]uint64{now.GetVoters(), now.GetLearners(), now.GetVotersOutgoing()} {
		if slices.ContainsFunc(ids, func(id uint64) bool { return !slices.Contains(known, id) }) {
			return false
		}
	}
	return true
}

// shipments is when a snapshot was sent to whom, in ticks.
type shipments map[uint64]uint64

// shipmentTicks is how long a snapshot's outcome is awaited. Raft would wait forever for a lost message.
const shipmentTicks = uint64(10 * time.Second / tick)

// SnapshotSent reports whether all of a snapshot was sent. A repeated or unexpected report has no effect.
func (q *Machine) SnapshotSent(raftID uint64, ok bool) {
	delete(q.shipped, raftID)
	status := raft.SnapshotFailure
	if ok {
		status = raft.SnapshotFinish
	}
	q.node.ReportSnapshot(raftID, status)
}

// Unreachable says that messages to a node could not be sent.
func (q *Machine) Unreachable(raftID uint64) { q.node.ReportUnreachable(raftID) }

func (q *Machine) expireShipments() {
	for _, id := range slices.Sorted(maps.Keys(q.shipped)) {
		if q.ticks-q.shipped[id] >= shipmentTicks {
			q.SnapshotSent(id, false)
		}
	}
}

// MessageSize is about how many bytes a message holds.
func MessageSize(m *Message) int {
	const fixed, perEntry = 128, 64
	size := fixed + len(m.GetSnapshot().GetData()) + len(m.GetContext())
	for _, e := range m.GetEntries() {
		size += perEntry + len(e.GetData())
	}
	return size
}
