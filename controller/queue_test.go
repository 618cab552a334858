package controller

import (
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"ottla/controller/quorum"
)

func TestOneLargeSnapshotIsQueuedAmongOtherMessages(t *testing.T) {
	heartbeat := &quorum.Message{Type: pb.MsgHeartbeat.Enum()}
	snapshot := &quorum.Message{Type: pb.MsgSnap.Enum(), Snapshot: &pb.Snapshot{Data: make([]byte, maxMessageBytes+1)}}
	q := queue{filled: make(chan struct{}, 1)}
	expect := func(what string, m *quorum.Message, want int) {
		t.Helper()
		q.receive(m)
		if got := len(q.work.calls); got != want {
			t.Fatalf("%d messages wait after %s, want %d", got, what, want)
		}
	}
	for range 2 {
		expect("a heartbeat", heartbeat, 1)
		expect("a snapshot", snapshot, 2)
		expect("a second snapshot", snapshot, 2)
		expect("another heartbeat", heartbeat, 3)
		q.take(work{})
	}
}
