package cluster

import (
	"bufio"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	launch "ottla/integration/process"
)

// commandCluster is three nodes, each a process, operated through the command line.
type commandCluster struct {
	t     *testing.T
	nodes []*process // node n is at index n-1
}

func startCommandCluster(t *testing.T) *commandCluster {
	settings := []string{"--set", "offsets.topic.num.partitions=3", "--set", "transaction.state.log.num.partitions=3",
		"--set", "group.initial.rebalance.delay.ms=0"}
	first := t.TempDir()
	c := &commandCluster{t, []*process{serve(t, first, settings...)}}
	join := launch.JoinArgs(c.nodes[0].kafka, first)
	for range 2 {
		c.nodes = append(c.nodes, serve(t, t.TempDir(), slices.Concat(settings, join)...))
	}
	eventually(t, "three live voters", func() (any, bool) {
		out, _ := c.ottla("cluster", "describe")
		return out, strings.Count(out, " live") == 3 && strings.Count(out, " voter ") == 2
	})
	return c
}

// ottla runs a command against node 1, and fails the test if the command fails.
func (c *commandCluster) ottla(args ...string) (stdout, stderr string) {
	c.t.Helper()
	stdout, stderr, err := c.nodes[0].run(c.t, args...)
	if err != nil {
		c.t.Fatalf("%v: %v\n%s\n%s", args, err, stdout, stderr)
	}
	return stdout, stderr
}

// wantInSync waits until node 1 shows every replica of the topic in sync, and want of them on each node.
func (c *commandCluster) wantInSync(topic string, want [3]int) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("%s has %v replicas on the nodes", topic, want), func() (any, bool) {
		var replicas, inSync [3]int
		rows := c.nodes[0].table(c.t, []string{"replicas", "isr"}, "topic", "describe", topic)
		for _, row := range rows {
			for column, counts := range []*[3]int{&replicas, &inSync} {
				for _, id := range row[column].([]any) {
					counts[int(id.(float64))-1]++
				}
			}
		}
		return rows, replicas == want && inSync == want
	})
}

func TestReplicationFactorGoesUpAndDownToOneNode(t *testing.T) {
	t.Parallel()
	c := startCommandCluster(t)
	c.ottla("topic", "create", "t", "--partitions", "6", "--replication-factor", "1", "-c", "min.insync.replicas=2")
	for partition := range int32(6) {
		c.nodes[0].node().produce(t, "t", partition, 5)
	}
	c.ottla("consume", "t", "--group", "g", "--exit-at-end")
	leaders := c.nodes[0].table(t, []string{"leader"}, "topic", "describe", "t")

	if _, stderr, err := c.nodes[0].run(t, "topic", "alter", "t", "-r", "4"); err == nil {
		t.Error("four replicas were accepted on three nodes")
	} else {
		matches(t, "too many replicas", stderr, "can have at most 3 replicas")
	}
	stdout, _ := c.ottla("topic", "alter", "t", "--replication-factor", "3")
	same(t, "up", stdout, "topic t has replication factor 3\n")
	c.wantInSync("t", [3]int{6, 6, 6})
	_, stderr := c.ottla("topic", "alter", "t", "--replication-factor", "2")
	matches(t, "down", stderr, "warning: topic t has min.insync.replicas=2: with 2 replicas")
	c.wantInSync("t", [3]int{4, 4, 4})
	same(t, "leaders", c.nodes[0].table(t, []string{"leader"}, "topic", "describe", "t"), leaders)
	if configs, _ := c.ottla("config", "list", "cluster"); strings.Contains(configs, "ottla.balance.not.before.ms") {
		t.Errorf("balancing is paused:\n%s", configs)
	}

	c.ottla("cluster", "drain", "2")
	c.ottla("cluster", "drain", "3")
	stdout, _ = c.ottla("topic", "alter", "--all", "--replication-factor", "1")
	same(t, "all", stdout, "topic __consumer_offsets has replication factor 1\ntopic t has replication factor 1\n")
	c.wantInSync("__consumer_offsets", [3]int{3, 0, 0})
	c.ottla("config", "set", "cluster", "ottla.quorum.voters=1")
	for _, id := range []int{3, 2} {
		c.decommission(id)
	}

	c.wantInSync("t", [3]int{6, 0, 0})
	stdout, _ = c.ottla("consume", "t", "--exit-at-end")
	same(t, "records", strings.Count(stdout, "\n"), 30)
	c.nodes[0].node().produce(t, "t", 0, 1)
	stdout, _ = c.ottla("consume", "t", "--group", "g", "--exit-at-end")
	same(t, "records after the group's offsets", strings.Count(stdout, "\n"), 1)
	c.ottla("topic", "create", "the-quorum-works")
}

// decommission removes a node, and stops it when the command says to.
func (c *commandCluster) decommission(id int) {
	c.t.Helper()
	cmd := command(c.t, "cluster", "decommission", fmt.Sprint(id), "--brokers", c.nodes[0].kafka)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		c.t.Fatal(err)
	}
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if strings.Contains(lines.Text(), "stop it now") {
			c.nodes[id-1].signal(c.t, syscall.SIGTERM)
		}
	}
	if err := cmd.Wait(); err != nil {
		c.t.Fatalf("decommission %d: %v\n%s", id, err, &stderr)
	}
	<-c.nodes[id-1].Exited()
}
