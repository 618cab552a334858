package node

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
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
