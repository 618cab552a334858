package health

import (
	"strings"
	"testing"

	"ottla/internal/meta/finding"
	"ottla/protocol"
)

func TestOnlyBalancingAndLeadershipsWaitWithoutAProblem(t *testing.T) {
	for kind, problems := range map[string]int{
		protocol.WorkGrowth: 1, protocol.WorkDecommission: 1, protocol.WorkRebuild: 1, protocol.WorkReassignment: 1,
		protocol.WorkVoters: 1, "of a newer version": 1, protocol.WorkBalance: 0, protocol.WorkLeaders: 0,
	} {
		work := []protocol.PlannedWork{{Kind: kind, Node: -1, Waiting: true, Reason: "the reason"}}
		got := listed(withPlannedWork(nil, work)...)
		if len(got) != 1 || finding.Problems(got) != problems || !strings.HasSuffix(got[0].Message, "waits: the reason") {
			t.Errorf("%s: %+v", kind, got)
		}
	}
}

func TestTheReasonOfAWaitContinuesItsFinding(t *testing.T) {
	leaving := finding.Decommissioned.At(1, "leaving").Advise("Wait")
	got := listed(withPlannedWork([]finding.Raised{leaving}, []protocol.PlannedWork{{
		Kind: protocol.WorkDecommission, Node: 1, Count: 1, Partitions: []string{"t-0"}, Waiting: true,
		Reason: "node 4 is down",
	}})...)
	if len(got) != 1 || got[0].Message != "leaving. Wait. The decommission waits for 1 partition (t-0): node 4 is down" {
		t.Errorf("%+v", got)
	}
}
