package health

import (
	"strings"
	"testing"
	"time"

	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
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

func TestGrowthThatOnlyABrokerReportsIsAProblem(t *testing.T) {
	c := Cluster{Brokers: []Broker{{ID: 1, Live: true}, {ID: 2, Live: true, Report: &report.Node{ID: 2}}}}
	if work := c.plannedWork(); len(work) != 0 {
		t.Errorf("without growth: %+v", work)
	}
	c.Brokers[1].Report.GrowingPartitions = 53
	got := listed(c.Findings(time.Time{})...)
	if finding.Problems(got) != 1 || got[0].Kind != finding.Growing ||
		!strings.Contains(got[0].Message, "counts 53 partitions") {
		t.Errorf("%+v", got)
	}
	c.Quorum = &Quorum{Work: []protocol.PlannedWork{{Kind: protocol.WorkGrowth}}}
	if work := c.plannedWork(); len(work) != 1 {
		t.Errorf("with growth that the controller reports: %+v", work)
	}
}
