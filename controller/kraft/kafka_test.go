package kraft

import (
	"maps"
	"slices"
	"testing"

	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// Apache Kafka 4.4.0 wrote testdata/secured: one node that was stopped cleanly, with two ACLs of which
// one was deleted, a SCRAM user and a quota.
func TestReadFindsWhatKafkaStillHas(t *testing.T) {
	s, err := Read(vfs.OS{}, "testdata/secured")
	if err != nil {
		t.Fatal(err)
	}
	if a := s.Access; len(a.ACLs) != 1 || len(a.Credentials) != 1 || len(a.Quotas) != 1 || len(s.Skipped) > 0 {
		t.Errorf("found %v, skipped %v", a, s.Skipped)
	}
	for _, a := range s.Access.ACLs {
		if err := a.Validate(); err != nil {
			t.Errorf("%v: %v", a, err)
		}
	}
	for _, c := range s.Access.Credentials {
		if size := 32 * int(c.Mechanism); len(c.StoredKey) != size || len(c.ServerKey) != size || c.Iterations < 4096 {
			t.Errorf("%v has keys of %d and %d bytes", c, len(c.StoredKey), len(c.ServerKey))
		}
	}
	if got := s.Listeners[1]; !slices.Equal(got, []Listener{{"PLAINTEXT", "PLAINTEXT"}}) {
		t.Errorf("listeners %v", got)
	}
	if len(s.Topics) != 6 {
		t.Errorf("%d topics, want 6", len(s.Topics))
	}
	for _, topic := range s.Topics {
		for n := range topic.Partitions {
			if a := topic.Assignments[int32(n)]; !a.InSync(1) {
				t.Errorf("the only replica of %s-%d is not in sync: %+v", topic.Name, n, a)
			}
		}
	}
}

// Apache Kafka 4.4.0 wrote testdata/follower: node 3 of three, which was stopped first.
func TestReadSeesTheNodeLeaveTheISR(t *testing.T) {
	s, err := Read(vfs.OS{}, "testdata/follower")
	if err != nil {
		t.Fatal(err)
	}
	if a := s.Sorted()[0].Assignments[0]; len(a.Replicas) != 3 || !a.InSync(1) || !a.InSync(2) || a.InSync(3) {
		t.Errorf("%+v", a)
	}
}

func TestOnlyTheLastLeaderIsInSyncWhenTheISRIsEmpty(t *testing.T) {
	fsys := folder(t)
	write(t, fsys, segment.Name(0, segment.LogSuffix), 0, topic("a", topicA),
		// As in a snapshot: no leader, both eligible, last known leader 2.
		begin(keyPartition, 2).int32(0).id(topicA).list(1, 2).list().list().list().int32(-1).int32(4).int32(5).
			bytes(1).bytes(2, 1, 9).list(1, 2).bytes(2, 5).list(2),
		// As in the log: leader 1 stops.
		partition(topicA, 1, 0),
		begin(keyPartitionChange, 2).int32(1).id(topicA).bytes(2, 0, 1).list().bytes(1, 4).int32(-1))
	s, err := Read(fsys, "m")
	if err != nil {
		t.Fatal(err)
	}
	for n, leader := range []protocol.BrokerID{2, 1} {
		if a := s.Topics[topicA].Assignments[int32(n)]; len(a.ISR) > 0 || !a.InSync(leader) || a.InSync(3-leader) {
			t.Errorf("partition %d: %+v", n, a)
		}
	}
}

func TestRemovedEntriesAreGone(t *testing.T) {
	quota := begin(keyQuota, 0).bytes(2).string("user").bytes(0, 0).string("producer_byte_rate").int64(0)
	fsys := folder(t)
	write(t, fsys, segment.Name(0, segment.LogSuffix), 0,
		begin(keyACL, 0).id(topicA).bytes(2).string("a").bytes(3).string("User:a").string("*").bytes(3, 3),
		begin(keyRemoveACL, 0).id(topicA),
		begin(keySCRAM, 0).string("alice").bytes(1).string("s").string("k").string("k").int32(4096),
		begin(keyRemoveSCRAM, 0).string("alice").bytes(1),
		begin(keyToken, 0).string("o").string("r").bytes(2).string("x").int64(0).int64(0).int64(0).string("id"),
		begin(keyRemoveToken, 0).string("id"),
		slices.Clone(quota).bytes(0, 0), slices.Clone(quota).bytes(1, 0),
		begin(77, 0).bytes(0))
	s, err := Read(fsys, "m")
	if err != nil {
		t.Fatal(err)
	}
	if a := s.Access; len(a.ACLs)+len(a.Credentials)+len(a.Tokens)+len(a.Quotas) > 0 {
		t.Errorf("still there: %v", a)
	}
	if want := map[string]int{"metadata records of unknown type 77": 1}; !maps.Equal(s.Skipped, want) {
		t.Errorf("skipped %v, want %v", s.Skipped, want)
	}
}
