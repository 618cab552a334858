package cluster

import (
	"io"
	"net/http"
	"strings"
	"testing"

	launch "ottla/integration/process"
)

// An operator looks at a cluster, has a node lead nothing, balances, and takes a node out for good.
func TestOperatorsMoveReplicas(t *testing.T) {
	t.Parallel()
	data := []string{t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()}
	running := []*process{serve(t, data[0], "--set", "default.replication.factor=1")}
	for _, d := range data[1:] {
		running = append(running, serve(t, d, launch.JoinArgs(running[0].kafka, data[0])...))
	}
	ottla := func(args ...string) string {
		t.Helper()
		out, complaint, err := running[0].run(t, args...)
		if err != nil {
			t.Fatalf("%v: %v\n%s\n%s", args, err, out, complaint)
		}
		return out
	}
	c := &cluster{t: t, nodes: []*node{running[0].node()}}
	if _, err := c.nodes[0].admin(t).CreateTopic(t.Context(), 12, 1, nil, "spread"); err != nil {
		t.Fatal(err)
	}
	for n := range 12 {
		c.move(c.nodes[0], "spread", int32(n), 1, 2)
	}
	eventually(t, "all is on two nodes", func() (any, bool) {
		said := ottla("cluster", "health")
		return said, strings.Contains(said, "all is well")
	})
	matches(t, "a dry run", ottla("cluster", "balance", "--dry-run"), `spread-\d+ +replica +[12] +[34] +node [12] has [12]\d\d% of an equal share, node [34] has 0%`)
	matches(t, "balance", ottla("cluster", "balance"), "12 replicas moved")
	matches(t, "a dry run afterwards", ottla("cluster", "balance", "--dry-run"), "nothing would move")

	matches(t, "drain", ottla("cluster", "drain", "2"), "node 2 is drained; it keeps 6 replicas in sync\n$")
	matches(t, "health of a drained node", ottla("cluster", "health"), "node 2 is drained")
	matches(t, "the end of it", ottla("cluster", "drain", "--end", "2"), "node 2 is back in service")

	if out, complaint, err := running[0].run(t, "cluster", "decommission", "9"); err == nil || !strings.Contains(complaint, "node 9 is not registered") {
		t.Errorf("%v\n%s\n%s", err, out, complaint)
	}
	running[2].Kill()
	eventually(t, "it is missed", func() (any, bool) {
		said := ottla("cluster", "health")
		return said, strings.Contains(said, "node 3 is down, which leaves 6 partitions under-replicated")
	})
	matches(t, "decommission", ottla("cluster", "decommission", "3"), `(?s)node 3 holds no replicas.*node 3 is no longer registered`)
	r, err := http.Get("http://" + running[0].http + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	metrics, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	matches(t, "metrics", string(metrics), `ottla_cluster_partitions\{state="under_replicated"\} 0`)
	matches(t, "health at the end", ottla("cluster", "health"), "all is well")
}
