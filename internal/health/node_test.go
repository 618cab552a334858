package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ottla/internal/meta/report"
)

func TestAFailingCoordinatorIsAProblemWithItsCause(t *testing.T) {
	var got []string
	failure := report.LoadFailure{Topic: "__consumer_offsets", Partition: 7, Cause: "bad record"}
	for _, f := range listed(FailedCoordinators(2, []report.LoadFailure{failure})...) {
		got = append(got, fmt.Sprint(f.Kind, f.Partitions, f.Node, f.Notice, strings.Contains(f.Message, "bad record")))
	}
	if !slices.Equal(got, []string{"coordinator_failed[__consumer_offsets-7] 2 false true"}) {
		t.Errorf("%q", got)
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
