package clusteradmin

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestDoctorWarnsOfAnAvoidableMajorityInOneRack(t *testing.T) {
	q := &Quorum{Voters: []QuorumReplica{{ID: 0}, {ID: 1}, {ID: 2}}}
	for racks, want := range map[string]int{"aabc": 1, "abca": 0, "aabb": 0} {
		var brokers []kmsg.DescribeClusterResponseBroker
		for id, rack := range racks {
			brokers = append(brokers, kmsg.DescribeClusterResponseBroker{NodeID: int32(id), Rack: new(string(rack))})
		}
		if got := diagnoseVoterRacks(q, brokers); len(got) != want {
			t.Errorf("racks %s: %v", racks, got)
		}
	}
}
