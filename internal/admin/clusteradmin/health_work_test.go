package clusteradmin

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

var decommissionWaits = protocol.PlannedWork{
	Kind: protocol.WorkDecommission, Node: 1, Count: 1, Partitions: []string{"t-0"}, Waiting: true,
	Reason: "node 4 is down",
}

const decommissionReason = "he decommission waits for 1 partition (t-0): node 4 is down"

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

func TestADiskThatTakesNoWritesIsAProblem(t *testing.T) {
	for want, disk := range map[string]report.Disk{
		"produce requests are refused": {TotalBytes: 100, FreeBytes: 1, MinFreeBytes: 2, Full: true},
		"has not returned":             {StalledMs: 6000},
		"is offline: I/O error":        {Offline: "I/O error"},
	} {
		low := report.Disk{TotalBytes: 100, FreeBytes: 3, MinFreeBytes: 2}
		got := finding.List(health.FailingDisks(&report.Node{ID: 2, Disks: []report.Disk{low, disk}}), "")
		if len(got) != 1 || finding.Problems(got) != 1 || got[0].Node != 2 || !strings.Contains(got[0].Message, want) {
			t.Errorf("want %q, got %+v", want, got)
		} else if all := diagnoseHealth(got, nil, []examined{{NodeReport: probed(2, 1)}}); len(all) != 1 || all[0].Status != StatusOK {
			t.Errorf("the doctor repeats what its disk check says: %+v", all)
		}
	}
}
