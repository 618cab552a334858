package clusteradmin

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/meta/finding"
)

func TestFailedCompactionIsReported(t *testing.T) {
	now := time.UnixMilli(100_000_000)
	compacted, failing := admin.ReplicaLog{}, admin.ReplicaLog{Partition: 3}
	tag := binary.BigEndian.AppendUint64(nil, uint64(now.Add(-3*time.Hour).UnixMilli()))
	tag = binary.BigEndian.AppendUint64(tag, uint64(now.Add(10*time.Minute).UnixMilli()))
	failing.UnknownTags.Set(10_000, append(tag, "CRC is wrong"...))
	resp := &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{{
		Topics: []kmsg.DescribeLogDirsResponseDirTopic{{Topic: "t", Partitions: []admin.ReplicaLog{compacted, failing}}},
	}}}
	l := layout{brokers: []brokerState{{id: 2, live: true, logDirs: resp}}}
	const want = "compaction of t-3 on node 2 has been failing for 3h0m, so the log keeps growing: CRC is wrong. " +
		"The next attempt is in 10m0s"
	if found := finding.List(l.deriveFromLogs(&l.brokers[0], now), ""); len(found) != 1 || found[0].Message != want {
		t.Errorf("%+v", found)
	}
}
