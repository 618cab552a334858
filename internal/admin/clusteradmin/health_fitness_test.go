package clusteradmin

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/admin"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

// probed is the report of a broker whose one disk takes so many milliseconds for an fsync.
func probed(id int32, ms float64) admin.NodeReport {
	disk := report.Disk{Path: "/d", Probe: report.Figure{Seconds: ms / 1000, Slow: ms >= 50}}
	return admin.NodeReport{ID: id, Report: &report.Node{ID: id, Disks: []report.Disk{disk}}}
}

func expectText(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q lacks %q", text, part)
		}
	}
}

func TestTheNewestMetadataSaysWhoHasSteppedAside(t *testing.T) {
	old, current := probed(1, 1), probed(2, 1)
	old.Report.Fitness = report.Fitness{MetadataOffset: 7, SteppedAside: []report.SteppedAside{{Node: 3}}}
	current.Report.Fitness = report.Fitness{MetadataOffset: 9, SteppedAside: []report.SteppedAside{{Node: 1}}}
	if m := newestMarks(old, current, admin.NodeReport{ID: 3}, old); len(m) != 1 || m[1] == nil {
		t.Errorf("got %v, want only node 1", m)
	}
}

func TestSteppingAsideIsExplained(t *testing.T) {
	now := time.Unix(1000, 0)
	mark := report.SteppedAside{Node: 2, Cause: "disk_slow", Reason: "its disk is slow", Since: now.Add(-time.Minute)}
	own := probed(2, 200)
	describe := func(m report.SteppedAside) string { return describeSteppedAside(&m, own, now) }
	expectText(t, describe(mark), "node 2 stepped aside 1m0s ago, because its disk is slow", "do not wait", "IOPS")

	partial := mark
	partial.Partial = true
	own.Report.Disks = append(own.Report.Disks, report.Disk{Path: "/bad", SteppedAside: true})
	expectText(t, describe(partial), "only to /bad.")

	needed := mark
	needed.Leads, needed.Follows = 1, 4
	expectText(t, describe(needed), "still slow", "1 partition that no other replica can lead", "4 partitions whose ISR")

	needed.Recovering = true
	if text := describe(needed); strings.Contains(text, "still slow") || !strings.Contains(text, "returns by itself") {
		t.Errorf("a recovering node: %q", text)
	}
}

func TestSymptomsOfSteppingAsideAreLeftOut(t *testing.T) {
	kept := []admin.Finding{{Kind: admin.KindUnreachable, Node: 1}, {Kind: admin.KindDamaged, Node: 2}}
	symptoms := []admin.Finding{
		{Kind: admin.KindUnreachable, Node: 2}, {Kind: admin.KindVoterDown, Node: 2}, {Kind: admin.KindCatchingUp, Node: 2},
	}
	if got := (marks{2: {}}).withoutSymptoms(slices.Concat(symptoms, kept)); len(got) != len(kept) || got[0].Node != 1 {
		t.Errorf("got %+v, want %+v", got, kept)
	}
}

func TestAFencedBrokerThatIsSickIsNotSimplyDown(t *testing.T) {
	l := layout{
		brokers: []brokerState{{id: 2}},
		marks:   marks{2: {Node: 2, Reason: "its disk is stalled"}},
		running: map[int32]*report.Node{2: probed(2, 7000).Report},
	}
	expectText(t, l.downBrokers(nil)[0].Message, "because its disk is stalled", "is running", "in /d takes 7000.0 ms")
	l.running[2].Disks[0].StalledMs = 7000
	l.partitions = []partitionState{{replicas: []int32{2}}}
	q := &Quorum{rebuilds: []protocol.Rebuild{{Broker: 2, State: protocol.RebuildWaiting, Wait: time.Minute}}}
	expectText(t, l.downBrokers(q)[0].Message, "in /d does not return", "Repair its disk", "will be rebuilt")
	if again := l.steppedAside([]admin.NodeReport{{ID: 2}}, time.Time{}); again != nil {
		t.Errorf("it is reported twice: %+v", again)
	}
}

func TestSlowDisksThatHaveNotSteppedAsideAreNotices(t *testing.T) {
	for want, ms := range map[string][3]float64{
		"node 3 has a slow disk: an fsync takes 90.0 ms, and 1.0 ms on its peers":        {1, 2, 90},
		"at the limit of its disks: an fsync takes 80.0 ms on node 2, 90.0 ms on node 3": {1, 80, 90},
	} {
		got := marks{}.slowBrokers([]admin.NodeReport{probed(1, ms[0]), probed(2, ms[1]), probed(3, ms[2])})
		if len(got) != 1 || !got[0].Notice {
			t.Fatalf("%v: got %+v, want one notice", ms, got)
		}
		expectText(t, got[0].Message, want)
	}
	if got := (marks{3: {}}).slowBrokers([]admin.NodeReport{probed(1, 1), probed(3, 90)}); got != nil {
		t.Errorf("a broker that has stepped aside has a notice too: %+v", got)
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
	findings := []admin.Finding{{Kind: admin.KindDiskFailing, Node: 1}, {Kind: admin.KindDiskFailing, Node: 2}}
	got := diagnoseHealth(findings, nil, []examined{{NodeReport: probed(1, 1)}})
	if len(got) != 1 || got[0].Node != 2 {
		t.Errorf("got %+v", got)
	}
}
