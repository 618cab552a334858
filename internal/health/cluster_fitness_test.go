package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

// probed is a broker whose one disk takes so many milliseconds for an fsync.
func probed(id int32, ms float64) Broker {
	disk := report.Disk{Path: "/d", Probe: report.Figure{Seconds: ms / 1000, Slow: ms >= 50}}
	return Broker{ID: id, Live: true, Report: &report.Node{ID: id, Disks: []report.Disk{disk}}}
}

func TestSteppingAsideIsExplained(t *testing.T) {
	now := time.Unix(1000, 0)
	mark := report.SteppedAside{Node: 2, Cause: "disk_slow", Reason: "its disk is slow", Since: now.Add(-time.Minute)}
	own := probed(2, 200)
	describe := func(m report.SteppedAside) string { return message(describeSteppedAside(&m, own.Report, now)) }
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
	kept := []finding.Raised{{Kind: finding.Unreachable, Node: 1}, {Kind: finding.Damaged, Node: 2}}
	symptoms := []finding.Raised{
		{Kind: finding.Unreachable, Node: 2}, {Kind: finding.VoterDown, Node: 2}, {Kind: finding.CatchingUp, Node: 2},
	}
	if got := (Marks{2: {}}).WithoutSymptoms(slices.Concat(symptoms, kept)); len(got) != len(kept) || got[0].Node != 1 {
		t.Errorf("got %+v, want %+v", got, kept)
	}
}

func TestAFencedBrokerThatIsSickIsNotSimplyDown(t *testing.T) {
	c := Cluster{
		Brokers: []Broker{{ID: 2, Report: probed(2, 7000).Report}}, Marks: Marks{2: {Node: 2, Reason: "its disk is stalled"}},
	}
	expectText(t, message(c.downBrokers()[0]), "because its disk is stalled", "is running", "in /d takes 7000.0 ms")
	c.Brokers[0].Report.Disks[0].StalledMs = 7000
	c.Partitions = []Partition{{Replicas: []int32{2}}}
	c.Quorum = &Quorum{Rebuilds: []protocol.Rebuild{{Broker: 2, State: protocol.RebuildWaiting, Wait: time.Minute}}}
	expectText(t, message(c.downBrokers()[0]), "in /d does not return", "Repair its disk", "will be rebuilt")
	if again := c.steppedAside(time.Time{}); again != nil {
		t.Errorf("it is reported twice: %+v", again)
	}
}

func TestSlowDisksThatHaveNotSteppedAsideAreNotices(t *testing.T) {
	for want, ms := range map[string][3]float64{
		"node 3 has a slow disk: an fsync takes 90.0 ms, and 1.0 ms on its peers":        {1, 2, 90},
		"at the limit of its disks: an fsync takes 80.0 ms on node 2, 90.0 ms on node 3": {1, 80, 90},
	} {
		c := Cluster{Brokers: []Broker{probed(1, ms[0]), probed(2, ms[1]), probed(3, ms[2])}}
		got := listed(c.slowBrokers()...)
		if len(got) != 1 || !got[0].Notice {
			t.Fatalf("%v: got %+v, want one notice", ms, got)
		}
		expectText(t, got[0].Message, want)
	}
	c := Cluster{Brokers: []Broker{probed(1, 1), probed(3, 90)}, Marks: Marks{3: {}}}
	if got := c.slowBrokers(); got != nil {
		t.Errorf("a broker that has stepped aside has a notice too: %+v", got)
	}
}

func TestABrokerIsCalledRecoveredOnlyIfItsOwnReportAgrees(t *testing.T) {
	for cause, slow := range map[string]report.Node{
		"disk_slow":    {Disks: []report.Disk{{SteppedAside: true, Probe: report.Figure{Seconds: 0.2, Slow: true}}}},
		"disk_stalled": {Disks: []report.Disk{{StalledMs: 9000}}},
		"cpu_starved":  {Fitness: report.Fitness{CPUDelay: report.Figure{Seconds: 0.2, Slow: true}}},
		"network_slow": {Fitness: report.Fitness{RoundTripSeconds: 0.2}},
	} {
		slow.ID = 2
		peer := &report.Node{ID: 1, Fitness: report.Fitness{
			MetadataOffset: 7, SteppedAside: []report.SteppedAside{{Node: 2, Cause: cause, Recovering: true}},
		}}
		mark := NewestMarks(peer, nil, &slow)[2]
		text := mark.Label() + message(describeSteppedAside(mark, &slow, time.Time{}))
		if strings.Contains(text, "recover") || !strings.Contains(text, "no better node is left") {
			t.Errorf("%s: %q", cause, text)
		}
		mark = NewestMarks(peer, &report.Node{ID: 2})[2]
		expectText(t, message(describeSteppedAside(mark, nil, time.Time{})), "It has recovered")
	}
}
