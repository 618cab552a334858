package clusteradmin

import (
	"testing"

	"ottla/internal/admin"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
)

// probed is the report of a broker whose one disk takes so many milliseconds for an fsync.
func probed(id int32, ms float64) admin.NodeReport {
	disk := report.Disk{Path: "/d", Probe: report.Figure{Seconds: ms / 1000, Slow: ms >= 50}}
	return admin.NodeReport{ID: id, Report: &report.Node{ID: id, Disks: []report.Disk{disk}}}
}

func TestTheNewestMetadataSaysWhoHasSteppedAside(t *testing.T) {
	old, current := probed(1, 1), probed(2, 1)
	old.Report.Fitness = report.Fitness{MetadataOffset: 7, SteppedAside: []report.SteppedAside{{Node: 3}}}
	current.Report.Fitness = report.Fitness{MetadataOffset: 9, SteppedAside: []report.SteppedAside{{Node: 1}}}
	if m := newestMarks(old, current, admin.NodeReport{ID: 3}, old); len(m) != 1 || m[1] == nil {
		t.Errorf("got %v, want only node 1", m)
	}
}

func TestDoctorSeesADiskThatHasJustBecomeSlow(t *testing.T) {
	alone := laptop()
	alone.RecentFsync = report.Latency{Count: 5, MedianSeconds: 1}
	expectDiagnoses(t, "a single node", diagnoseReport(alone, peers{}), "warning fsync: took 1000.0 ms; its median")

	member := laptop()
	member.Disks[0].Probe.Seconds = 0.2
	expectDiagnoses(t, "in a cluster", diagnoseReport(member, peers{probe: 0.001}),
		"warning fsync: took 200.0 ms, and 1.0 ms on its peers")
}

func TestDoctorKeepsTheFailingDiskOfANodeThatItHasNotExamined(t *testing.T) {
	findings := []finding.Finding{{Kind: finding.DiskFailing, Node: 1}, {Kind: finding.DiskFailing, Node: 2}}
	got := diagnoseHealth(findings, nil, []examined{{NodeReport: probed(1, 1)}})
	if len(got) != 1 || got[0].Node != 2 {
		t.Errorf("got %+v", got)
	}
}
