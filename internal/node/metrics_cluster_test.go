package node

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/report"
	"ottla/protocol"
	"ottla/protocol/memnet"
)

func scrapeText(n *Node) string {
	w := httptest.NewRecorder()
	n.metrics.handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return w.Body.String()
}

func expectSeries(t *testing.T, n *Node, present bool, series ...string) {
	t.Helper()
	scrape := scrapeText(n)
	for _, s := range series {
		if strings.Contains(scrape, "\n"+s+"\n") != present {
			t.Errorf("node %d exports %s: %v", n.id, s, !present)
		}
	}
}

func TestASurvivorClaimsNoZerosWithoutAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startLagCluster(t)
		zeros := []string{
			`ottla_cluster_partitions{state="leaderless"} 0`, `ottla_cluster_partitions{state="reassigning"} 0`,
			`ottla_cluster_unfinished_partitions{work="growth"} 0`, "ottla_cluster_metadata_stale 0",
		}
		expectSeries(t, c.nodes[0], true, zeros...)
		for _, n := range c.nodes[1:] {
			if err := n.Close(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		expectSeries(t, c.nodes[0], false, zeros...)
		expectSeries(t, c.nodes[0], true, "ottla_cluster_metadata_stale 1")
	})
}

func TestEveryNodeExportsAStuckReassignment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startLagCluster(t)
		leader, target := c.nodes[0], c.nodes[2]
		var req kadm.AlterPartitionAssignmentsReq
		for n, p := range leader.metadata.Image().Topic("t").Partitions {
			if p.Leader == leader.id {
				req.Assign("t", int32(n), []int32{int32(target.id)})
			}
		}
		if err := target.Close(context.Background()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if resp, err := c.admin.AlterPartitionAssignments(t.Context(), req); err != nil || resp.Error() != nil {
			t.Fatal(resp, err)
		}
		time.Sleep(5 * time.Second)
		for _, n := range c.nodes[:2] {
			expectSeries(t, n, true, `ottla_cluster_unfinished_partitions{work="reassignment"} 2`)
		}
		expectSeries(t, leader, true, "ottla_replica_copy_lag_records 300")
	})
}

func TestADecommissionIsUnfinishedAfterItsLastReplicaHasMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, seed := memnet.New(), lagHost(0)+":9092"
		first := startMemoryNode(t, network, 0, nil)
		startMemoryNode(t, network, 1, []string{seed})
		cl, err := kgo.NewClient(kgo.SeedBrokers(seed), kgo.Dialer(network.Dial))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		for marked, want := range map[string]string{"2": "1", "9": "0", "": "0"} { // node 9 is not registered
			change := []kadm.AlterConfig{{Name: "ottla.decommissioned", Value: &marked}}
			if resp, err := kadm.NewClient(cl).AlterBrokerConfigs(t.Context(), change); err != nil || resp[0].Err != nil {
				t.Fatal(resp, err)
			}
			time.Sleep(time.Second)
			expectSeries(t, first, true, `ottla_cluster_unfinished_partitions{work="decommission"} `+want)
		}
	})
}

// An active controller of an older version does not report growth, so the health check needs it from here.
func TestABrokerReportsGrowthUntilItHasFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, seed := memnet.New(), lagHost(0)+":9092"
		startMemoryNode(t, network, 0, nil)
		cl, err := kgo.NewClient(kgo.SeedBrokers(seed), kgo.Dialer(network.Dial))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 3, -1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		startMemoryNode(t, network, 1, []string{seed})
		for _, want := range []int{3, 0} {
			time.Sleep(time.Second)
			req := kmsg.NewPtrDescribeClusterRequest()
			req.UnknownTags.Set(protocol.ReportTag, []byte{0})
			resp, err := req.RequestWith(t.Context(), cl)
			if err != nil {
				t.Fatal(err)
			}
			var r report.Node
			resp.UnknownTags.Each(func(tag uint32, value []byte) {
				if tag == protocol.ReportTag {
					err = json.Unmarshal(value, &r)
				}
			})
			if err != nil || r.Version == "" || r.GrowingPartitions != want {
				t.Errorf("want %d growing partitions, got %+v, %v", want, r, err)
			}
			time.Sleep(time.Minute)
		}
	})
}

func TestTheReportPairsEachMemoryLimitWithItsUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var used int64
		for _, n := range startLagCluster(t).nodes {
			limits, err := memoryLimitsOf(n.groups, n.transactions.Local)()
			if err != nil || len(limits) == 0 {
				t.Fatal(limits, err)
			}
			for _, l := range limits {
				if l.LimitBytes != n.configs.values().Int(l.Setting) || l.Refusals != 0 {
					t.Errorf("%+v", l)
				}
				if l.Setting == "ottla.groups.max.bytes" {
					used += l.UsedBytes
				}
			}
		}
		if used == 0 {
			t.Error("a group with committed offsets uses no memory")
		}
	})
}
