package quorum

import (
	"encoding/binary"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/marker"
)

func TestFullMetadataRefusesPartitionsUntilATopicIsDeleted(t *testing.T) {
	c := of(t, 1, 1)
	l := c.leader()
	c.registerBroker(l)
	create := func(name string, want int16) {
		t.Helper()
		topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1}
		resp := c.request(&kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}})
		if got := resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; got != want {
			t.Fatalf("create %s: error %d, want %d", name, got, want)
		}
	}
	l.snapshot.size, l.snapshot.bytes = fullSnapshotBytes-1, remeasureBytes
	create("a", 0)
	if l.snapshot.index != l.applied {
		t.Error("metadata that may have become full was not measured")
	}
	l.snapshot.size = fullSnapshotBytes
	create("b", kerr.PolicyViolation.Code)
	c.request(&kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("a")}}})
	create("b", 0)

	l.kill()
	l.start()
	if l.snapshot.size == 0 {
		t.Error("a restart has forgotten the size")
	}
}

func TestFullMetadataIsReportedAndMeasuredAfterConfigsAndACLsChange(t *testing.T) {
	c := of(t, 1, 1)
	reported := func() (size uint64) {
		c.leader().describe().UnknownTags.Each(func(tag uint32, value []byte) {
			if tag == marker.MetadataFullTag {
				size, _ = binary.Uvarint(value)
			}
		})
		return size
	}
	acl := &kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", Principal: "User:a", Host: "*",
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Operation:           kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}}
	for _, req := range []kmsg.Request{propertyOf(1), acl} {
		c.leader().snapshot.size = fullSnapshotBytes
		before := reported()
		resp := c.request(req)
		if after := reported(); before != fullSnapshotBytes || after != 0 {
			t.Errorf("%d bytes are reported before and %d after %+v", before, after, resp)
		}
	}
}

func TestMembersShareTheBytesOfASnapshot(t *testing.T) {
	l := of(t, 1, 3).leader()
	l.snapshot.wanted = true
	l.turn()
	read := func() *byte {
		snapshot, err := raftStorage{l.storage, l.Machine}.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		return &snapshot.GetData()[0]
	}
	first := read()
	if read() != first {
		t.Error("the snapshot was read twice")
	}
	l.turn()
	if read() == first {
		t.Error("the snapshot was kept without a transfer")
	}
	first = read()
	again := &SnapshotWork{storage: l.storage, metadata: l.storage.SnapshotMetadata(), state: l.State()}
	again.Write()
	if err := l.Wrote(again); err != nil || read() == first {
		t.Errorf("a snapshot that was written again at its index was not read again (%v)", err)
	}
}

func TestFrequentSnapshotsOfFullMetadataKeepTheRecentLog(t *testing.T) {
	c := of(t, 1, 3)
	l := c.leader()
	l.o.SnapshotEntries = 1000
	before, _ := l.storage.FirstIndex()
	for i := range 3 {
		l.snapshot.size = 0
		c.request(propertyOf(i + 1))
		l.snapshot.wanted = true
		l.maybeSnapshot()
		w := l.snapshot.due
		l.snapshot.due = nil
		w.Write()
		w.size = fullSnapshotBytes
		if err := l.Wrote(w); err != nil {
			t.Fatal(err)
		}
	}
	if first, err := l.storage.FirstIndex(); first != before || err != nil {
		t.Errorf("the log starts at %d, want %d (%v)", first, before, err)
	}
}
