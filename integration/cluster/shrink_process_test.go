package cluster

import (
	"bufio"
	"fmt"
	"strings"
	"syscall"
	"testing"

	launch "ottla/integration/process"
)

// decommission runs the command as an operator does, who stops the node when told to. It returns
// all that the command has printed.
func (c *processCluster) decommission(via *process, index int) string {
	c.t.Helper()
	cmd := command(c.t, "cluster", "decommission", fmt.Sprint(index+1), "--brokers", via.kafka)
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	var out strings.Builder
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		fmt.Fprintln(&out, lines.Text())
		if strings.Contains(lines.Text(), "stop it now") {
			c.nodes[index].signal(c.t, syscall.SIGTERM)
		}
	}
	if err := cmd.Wait(); err != nil {
		c.t.Fatalf("decommission of node %d: %v\n%s", index+1, err, &out)
	}
	return out.String()
}

// The node that stays is not the quorum's leader, so the last vote has to move as well.
func TestThreeNodesShrinkToOne(t *testing.T) {
	t.Parallel()
	c := startProcesses(t, bothRoles, bothRoles, bothRoles)
	leader := c.awaitVoters(c.nodes[0], 3)
	other, last := (leader+1)%3, (leader+2)%3
	kept := c.nodes[last]
	kept.mustRun(t, "topic", "create", "t", "-p", "3", "-r", "3")
	kept.node().produce(t, "t", 0, 30)
	kept.mustRun(t, "consume", "t", "--group", "g", "--exit-at-end")

	matches(t, "too many replicas", kept.mustFail(t, "cluster", "decommission", fmt.Sprint(other+1)),
		"`ottla topic alter TOPIC --replication-factor 2` for each of these topics: t, __consumer_offsets\n")
	for _, leaving := range []int{other, leader} {
		kept.mustRun(t, "cluster", "drain", fmt.Sprint(leaving+1))
	}
	kept.mustRun(t, "topic", "alter", "--all", "--replication-factor", "1")

	out := kept.mustFail(t, "cluster", "decommission", fmt.Sprint(other+1))
	matches(t, "a voter without a successor", out, "still a voter.*`ottla config set cluster ottla.quorum.voters=1`")
	if strings.Contains(out, "stop it now") {
		t.Errorf("the operator is told to stop a voter:\n%s", out)
	}
	kept.mustRun(t, "config", "set", "cluster", "ottla.quorum.voters=1")
	if c.awaitVoters(kept, 1) == other { // an election has moved the leadership meanwhile
		other, leader = leader, other
	}

	matches(t, "a non-voter", c.decommission(kept, other),
		`^node \d holds no replicas\nnode \d is ready to be removed.*\nnode \d is no longer registered\n$`)
	matches(t, "the second node", c.decommission(kept, leader), "is no longer registered\n$")
	same(t, "the only voter", c.awaitVoters(kept, 1), last)

	// The remaining node needs no other to start, and has all records and committed offsets.
	kept.Kill()
	kept = serve(t, c.data[last], "--listen", kept.kafka, "--set", "group.initial.rebalance.delay.ms=0")
	kept.mustRun(t, "cluster", "health", "--wait", "1m")
	kept.node().produce(t, "t", 1, 5)
	same(t, "all records", strings.Count(kept.mustRun(t, "consume", "t", "--exit-at-end"), "\n"), 35)
	same(t, "new records", strings.Count(kept.mustRun(t, "consume", "t", "--group", "g", "--exit-at-end"), "\n"), 5)
}

// Both nodes vote and have lower ids than the learners, so each is first in line for the other's vote.
func TestTwoRunningVotersAreDecommissionedAndComeBack(t *testing.T) {
	t.Parallel()
	c := startProcesses(t, bothRoles, bothRoles, bothRoles)
	kept := c.nodes[0]
	c.awaitVoters(kept, 3)
	c.add(bothRoles)
	c.add(bothRoles)
	matches(t, "too few controllers", kept.mustFail(t, "cluster", "decommission", "2", "3", "4"),
		"leaves 2 controllers for a metadata quorum of 3 voters")
	kept.mustRun(t, "topic", "create", "t", "-p", "5", "-r", "3")
	kept.node().produce(t, "t", 0, 30)
	matches(t, "too few brokers", kept.mustFail(t, "cluster", "decommission", "2", "3", "4"), "leaves 2 brokers")

	for _, id := range []string{"3", "2"} {
		matches(t, "a voter", kept.mustRun(t, "cluster", "decommission", "--no-wait-for-stop", id),
			`no longer a voter\n.*stop it now`)
	}
	matches(t, "both again", kept.mustRun(t, "cluster", "decommission", "--no-wait-for-stop", "3", "2"),
		`^(node \d holds no replicas\n){2}(.*stop it now.*\n){2}$`)
	c.nodes[1].signal(t, syscall.SIGTERM)
	c.nodes[2].signal(t, syscall.SIGTERM)
	matches(t, "after the stop", kept.mustRun(t, "cluster", "decommission", "3", "2"),
		`(node \d is no longer registered\n){2}$`)
	kept.mustRun(t, "cluster", "health", "--wait", "1m")

	join := launch.JoinArgs(kept.kafka, c.data[0])
	serve(t, c.data[1], append([]string{"--listen", c.nodes[1].kafka}, join...)...)
	serve(t, t.TempDir(), append([]string{"--listen", c.nodes[2].kafka, "--set", "node.id=3"}, join...)...)
	kept.mustRun(t, "config", "set", "cluster", "ottla.quorum.voters=5")
	c.awaitVoters(kept, 5)
	kept.mustRun(t, "topic", "alter", "t", "--replication-factor", "5")
	kept.mustRun(t, "cluster", "health", "--wait", "1m")
	same(t, "all records", strings.Count(kept.mustRun(t, "consume", "t", "--exit-at-end"), "\n"), 30)
}
