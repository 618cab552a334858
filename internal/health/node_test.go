package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
)

func listNode(id int32, r *report.Node) []finding.Finding {
	r.ID = id
	return listed(OfNode(r)...)
}

func TestFailingCoordinatorsAndDeadLettersAreProblemsWithTheirCause(t *testing.T) {
	var got []string
	for _, f := range listNode(2, &report.Node{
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

func TestRefusalsAtAMemoryLimitAreANoticeUntilThereIsRoom(t *testing.T) {
	got := listNode(2, &report.Node{MemoryLimits: []report.MemoryLimit{
		{Setting: "reached", UsedBytes: 74, LimitBytes: 100, Refusals: 3},
		{Setting: "raised", UsedBytes: 74, LimitBytes: 200, Refusals: 3},
		{Setting: "near", UsedBytes: 74, LimitBytes: 100},
	}})
	if len(got) != 1 || !got[0].Notice || !strings.Contains(got[0].Message, "reached allows, and has refused 3 requests") {
		t.Errorf("%+v", got)
	}
}

func TestAFullDiskIsAProblemAlsoWithoutAMinimumOfFreeSpace(t *testing.T) {
	for free, want := range map[int64]bool{0: true, 500 << 10: true, 8 << 20: false} {
		_, fails := FailingDisk(1, "/d", report.Disk{TotalBytes: 1 << 30, FreeBytes: free})
		if fails != want {
			t.Errorf("with %d bytes free, the disk fails: %t", free, fails)
		}
	}
}
