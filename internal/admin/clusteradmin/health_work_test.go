package clusteradmin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

func TestOnlyBalancingAndLeadershipsWaitWithoutAProblem(t *testing.T) {
	for kind, problems := range map[string]int{
		protocol.WorkGrowth: 1, protocol.WorkDecommission: 1, protocol.WorkRebuild: 1, protocol.WorkReassignment: 1,
		protocol.WorkVoters: 1, "of a newer version": 1, protocol.WorkBalance: 0, protocol.WorkLeaders: 0,
	} {
		got := withPlannedWork(nil, []protocol.PlannedWork{{Kind: kind, Node: -1, Waiting: true, Reason: "the reason"}})
		if len(got) != 1 || admin.Problems(got) != problems || !strings.HasSuffix(got[0].Message, "waits: the reason") {
			t.Errorf("%s: %+v", kind, got)
		}
	}
}

var decommissionWaits = protocol.PlannedWork{
	Kind: protocol.WorkDecommission, Node: 1, Count: 1, Partitions: []string{"t-0"}, Waiting: true,
	Reason: "node 4 is down",
}

const decommissionReason = "he decommission waits for 1 partition (t-0): node 4 is down"

func TestTheReasonOfAWaitContinuesItsFinding(t *testing.T) {
	got := withPlannedWork([]admin.Finding{{Kind: admin.KindDecommissioned, Node: 1, Message: "leaving"}},
		[]protocol.PlannedWork{decommissionWaits})
	if len(got) != 1 || got[0].Message != "leaving. T"+decommissionReason {
		t.Errorf("%+v", got)
	}
}

// busyController answers DescribeQuorum with its work, or not at all if it has none.
type busyController []protocol.PlannedWork

func (c busyController) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if c == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	resp := fakeResponse(req.Key()).(*kmsg.DescribeQuorumResponse)
	value, err := json.Marshal(c)
	resp.UnknownTags.Set(protocol.PlannedWorkTag, value)
	return resp, err
}

func TestAWaitingCommandGivesEachReasonOnce(t *testing.T) {
	for want, controller := range map[string]busyController{
		decommissionReason: {decommissionWaits, {Kind: protocol.WorkGrowth, Count: 1, Reason: "other work"}},
		"gives no answer":  nil,
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var lines []string
			WatchWork(ctx, controller, func(line string) { lines = append(lines, line) }, protocol.WorkDecommission)
			if len(lines) != 1 || !strings.Contains(lines[0], want) {
				t.Errorf("got %q, want %q", lines, want)
			}
		})
	}
}

func TestFailingCoordinatorsAndDeadLettersAreProblemsWithTheirCause(t *testing.T) {
	var got []string
	for _, f := range serviceFindings(2, &report.Node{
		LoadFailures: []report.LoadFailure{{Topic: "__consumer_offsets", Partition: 7, Cause: "bad record"}},
		DeadLetterFailures: []report.DeadLetterFailure{
			{Group: "g", Topic: "jobs", Partitions: []int32{0, 1}, Cause: "bad record"},
		},
	}) {
		got = append(got, fmt.Sprint(f.Kind, f.Partitions, f.Node, f.Notice, strings.Contains(f.Message, "bad record")))
	}
	if !slices.Equal(got, []string{
		"coordinator_failed[__consumer_offsets-7] 2 false true", "dead_letters_failing[jobs-0 jobs-1] 2 false true",
	}) {
		t.Errorf("%q", got)
	}
}

func TestGrowthThatOnlyABrokerReportsIsAProblem(t *testing.T) {
	nodes := []admin.NodeReport{
		{ID: 1, Err: admin.ErrNoReport}, {ID: 2, Report: &report.Node{}}, {ID: 3, Report: &report.Node{GrowingPartitions: 53}},
	}
	got := withPlannedWork(nil, withReportedGrowth(nil, nodes))
	if admin.Problems(got) != 1 || got[0].Kind != admin.KindGrowing ||
		!strings.Contains(got[0].Message, "counts 53 partitions") {
		t.Errorf("%+v", got)
	}
	if work := withReportedGrowth(nil, nodes[:2]); len(work) != 0 {
		t.Errorf("without growth: %+v", work)
	}
	if work := withReportedGrowth([]protocol.PlannedWork{{Kind: protocol.WorkGrowth}}, nodes); len(work) != 1 {
		t.Errorf("with growth that the controller reports: %+v", work)
	}
}

func TestADiskThatTakesNoWritesIsAProblem(t *testing.T) {
	for want, disk := range map[string]report.Disk{
		"produce requests are refused": {TotalBytes: 100, FreeBytes: 1, MinFreeBytes: 2, Full: true},
		"has not returned":             {StalledMs: 6000},
		"is offline: I/O error":        {Offline: "I/O error"},
	} {
		low := report.Disk{TotalBytes: 100, FreeBytes: 3, MinFreeBytes: 2}
		got := failingServices([]admin.NodeReport{{ID: 2, Report: &report.Node{Disks: []report.Disk{low, disk}}}})
		if len(got) != 1 || admin.Problems(got) != 1 || got[0].Node != 2 || !strings.Contains(got[0].Message, want) {
			t.Errorf("want %q, got %+v", want, got)
		} else if all := diagnoseHealth(got, nil, []examined{{NodeReport: probed(2, 1)}}); len(all) != 1 || all[0].Status != StatusOK {
			t.Errorf("the doctor repeats what its disk check says: %+v", all)
		}
	}
}

func TestRefusalsAtAMemoryLimitAreANoticeUntilThereIsRoom(t *testing.T) {
	got := serviceFindings(2, &report.Node{MemoryLimits: []report.MemoryLimit{
		{Setting: "reached", UsedBytes: 74, LimitBytes: 100, Refusals: 3},
		{Setting: "raised", UsedBytes: 74, LimitBytes: 200, Refusals: 3},
		{Setting: "near", UsedBytes: 74, LimitBytes: 100},
	}})
	if len(got) != 1 || !got[0].Notice || !strings.Contains(got[0].Message, "reached allows, and has refused 3 requests") {
		t.Errorf("%+v", got)
	}
}
