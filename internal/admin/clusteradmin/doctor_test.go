package clusteradmin

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/meta/report"
	"ottla/log/vfs"
)

// expectDiagnoses compares the diagnoses that are not ok with "status check: part of the message".
func expectDiagnoses(t *testing.T, name string, all []Diagnosis, want ...string) {
	t.Helper()
	all = slices.DeleteFunc(all, func(d Diagnosis) bool { return d.Status == StatusOK })
	if !slices.EqualFunc(all, want, func(d Diagnosis, want string) bool {
		head, part, _ := strings.Cut(want, ": ")
		return head == fmt.Sprint(d.Status, " ", d.Check) && strings.Contains(d.Message, part)
	}) {
		t.Errorf("%s: got %+v, want %q", name, all, want)
	}
}

// laptop is a node with a large disk that is 94 % full, and the slow fsync of macOS.
func laptop() *report.Node {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	return &report.Node{
		ID: 1, Clock: now, Descriptors: report.Descriptors{Limit: 10240, Open: 30, Connections: 3, MaxConnections: 7000},
		Memory:       report.Memory{ResidentBytes: 30 << 20},
		Disks:        []report.Disk{{Path: "/d", TotalBytes: 500 << 30, FreeBytes: 30 << 30, MinFreeBytes: 1 << 30}},
		Fsync:        report.Latency{Count: 100, MedianSeconds: 0.006, P99Seconds: 0.2},
		Certificates: []report.Certificate{{Listener: "SSL", Expires: now.AddDate(1, 0, 0)}},
	}
}

func TestEachFindingInANodesReport(t *testing.T) {
	expectDiagnoses(t, "a laptop", diagnoseReport(laptop(), peers{}))
	expectDiagnoses(t, "a server", diagnoseReport(laptop(), peers{exist: true}), "warning disk: 30 GiB free of 500 GiB")
	for want, change := range map[string]func(*report.Node){
		"warning descriptors: limit of 1024":    func(n *report.Node) { n.Descriptors.Limit = 1024 },
		"warning descriptors: 9000 of its":      func(n *report.Node) { n.Descriptors.Open = 9000 },
		"warning descriptors: 6000 connections": func(n *report.Node) { n.Descriptors.Connections = 6000 },
		"warning memory: its limit is 32 MiB":   func(n *report.Node) { n.Memory.LimitBytes = 32 << 20 },
		"warning disk: 5 GiB free":              func(n *report.Node) { n.Disks[0].FreeBytes = 5 << 30 },
		"problem disk: requests are refused":    func(n *report.Node) { n.Disks[0].Full = true },
		"problem disk: offline: I/O error":      func(n *report.Node) { n.Disks[0].Offline = "I/O error" },
		"problem disk: not returned for 7s":     func(n *report.Node) { n.Disks[0].StalledMs = 7000 },
		"notice fsync: 20.0 ms":                 func(n *report.Node) { n.Fsync.MedianSeconds = 0.02 },
		"warning fsync: 80.0 ms":                func(n *report.Node) { n.Fsync.MedianSeconds = 0.08 },
		"notice disk kind: counts as remote: its smallest write takes 2.00 ms": func(n *report.Node) {
			n.Disks[0].Kind, n.Disks[0].RoundTripSeconds = "remote", 0.002
		},
		"warning certificates: less than 7 days": func(n *report.Node) {
			n.Clock = n.Certificates[0].Expires.Add(-150 * time.Hour)
		},
		`problem certificates: the authority "CN=ca" in the chain of listener SSL`: func(n *report.Node) {
			n.Certificates[0].Authority, n.Clock = "CN=ca", n.Clock.AddDate(2, 0, 0)
		},
		"problem certificates: expired on 2031-01-01": func(n *report.Node) { n.Clock = n.Clock.AddDate(2, 0, 0) },
	} {
		n := laptop()
		change(n)
		all := diagnoseReport(n, peers{})
		if slices.ContainsFunc(all, func(d Diagnosis) bool { return d.Status != StatusOK && d.Advice == "" }) {
			t.Errorf("%s: no advice in %+v", want, all)
		}
		expectDiagnoses(t, want, all, want)
	}
}

func TestClockSkewIsBlamedOnTheOddClock(t *testing.T) {
	clocks := func(roundTrip time.Duration, offsets ...time.Duration) []Diagnosis {
		var nodes []examined
		for i, offset := range offsets {
			nodes = append(nodes, examined{NodeReport: admin.NodeReport{
				ID: int32(i + 1), Report: laptop(), ClockOffset: offset * time.Second, ClockError: roundTrip / 2,
			}})
		}
		return diagnoseClocks(nodes)
	}
	expectDiagnoses(t, "in step", clocks(0, 0, 0, 0))
	expectDiagnoses(t, "a slow network", clocks(4*time.Second, 0, 3, 0))
	expectDiagnoses(t, "one of three", clocks(0, 0, -5, 0), "warning clock: node 2 is 5s behind")
	expectDiagnoses(t, "one of two", clocks(0, 9, 0), "warning clock: node 1 is 9s ahead of")
	expectDiagnoses(t, "this host", clocks(0, 7, 7, 7), "notice clock: this host is 7s behind")
	expectDiagnoses(t, "a single node", clocks(0, -7), "notice clock: this host is 7s ahead of that of node 1")
}

func TestNodesThatCannotBeCheckedAreNamed(t *testing.T) {
	for want, n := range map[string]examined{
		"notice report: does not report":   {NodeReport: admin.NodeReport{Err: admin.ErrNoReport}},
		"warning report: no ACL allows":    {NodeReport: admin.NodeReport{Err: kerr.ClusterAuthorizationFailed}},
		"problem report: garbled":          {NodeReport: admin.NodeReport{Err: errors.New("garbled")}},
		"notice report: only a controller": {admin.NodeReport{Err: syscall.ECONNREFUSED}, true, true, nil},
	} {
		expectDiagnoses(t, want, n.diagnose(peers{exist: true}), want)
	}
	older := laptop()
	older.Version = "0.1"
	expectDiagnoses(t, "an upgrade", diagnoseVersions([]examined{
		{NodeReport: admin.NodeReport{ID: 1, Report: laptop()}}, {NodeReport: admin.NodeReport{ID: 2, Report: older}},
	}), "notice version: 0.1 on node 2")
}

func TestEachFindingOnAHostWithoutANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		diagnose := func(openFiles uint64, rules ...vfs.Rule) []Diagnosis {
			disk := vfs.NewMem()
			all, err := DiagnoseHost(t.Context(),
				Host{FS: vfs.NewFaulty(disk, rules...), Data: "/a/b", OpenFiles: openFiles})
			if left, dirErr := disk.ReadDir("/"); err != nil || dirErr != nil || len(left) > 0 {
				t.Errorf("%v, %v; left behind: %v", err, dirErr, left)
			}
			return all
		}
		syncTakes := func(d time.Duration) vfs.Rule { return vfs.Rule{Ops: vfs.OpSync, Before: func() { time.Sleep(d) }} }
		expectDiagnoses(t, "a good host", diagnose(65536))
		expectDiagnoses(t, "few descriptors", diagnose(1024), "warning descriptors: 434 client connections")
		expectDiagnoses(t, "too few to start", diagnose(64), "problem descriptors: needs at least 128")
		expectDiagnoses(t, "a slow disk", diagnose(65536, syncTakes(200*time.Millisecond)), "warning fsync: 200.0 ms")
		expectDiagnoses(t, "a failing disk", diagnose(65536, vfs.Rule{Ops: vfs.OpSync, Err: syscall.EIO}),
			"problem disk: input/output error")
		expectDiagnoses(t, "no permission", diagnose(65536, vfs.Rule{Ops: vfs.OpCreate, Err: syscall.EACCES}),
			"problem disk: cannot keep data in /a/b")
		expectDiagnoses(t, "a hanging disk", diagnose(65536, syncTakes(time.Minute)), "problem disk: has not returned")
		time.Sleep(time.Minute) // the probe ends
	})
}

func TestANodeWithoutReportsIsNoError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all, err := DiagnoseCluster(t.Context(), admin.Seeds{
			Addresses: []string{"node1:9092"}, Options: []kgo.Opt{kgo.Dialer(fakeCluster{}.dial)},
		})
		if err != nil {
			t.Fatal(err)
		}
		expectDiagnoses(t, "", all, "notice report: node 1", "notice report: node 2", "notice report: node 3")
	})
}
