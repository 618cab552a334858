package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// produceLines writes each line as a record.
func (p *process) produceLines(t testing.TB, topic, lines string) {
	t.Helper()
	produce := command(t, "produce", topic, "--brokers", p.kafka)
	produce.Stdin = strings.NewReader(lines)
	if out, err := produce.CombinedOutput(); err != nil {
		t.Fatalf("produce: %v\n%s", err, out)
	}
}

func TestAKilledNodeReturnsWithAnEmptyDisk(t *testing.T) {
	t.Parallel()
	c := startProcesses(t, bothRoles, bothRoles, bothRoles)
	first := c.nodes[0]
	first.mustRun(t, "cluster", "health", "--wait", "1m")
	first.mustRun(t, "topic", "create", "copied", "-p", "1", "-r", "3")
	first.mustRun(t, "topic", "create", "single", "-p", "3", "-r", "1")
	first.produceLines(t, "copied", "a\nb\nc\n")

	c.nodes[2].Kill()
	if err := os.RemoveAll(c.data[2]); err != nil {
		t.Fatal(err)
	}
	third := serve(t, c.data[2], "--listen", c.nodes[2].kafka, "--node-id", "3", "--join", first.kafka,
		"--secret-file", filepath.Join(c.data[0], "cluster.secret"))
	const lost = `single-\d is offline: its only complete copy .* node 3 .*ottla topic accept-loss single`
	matches(t, "health", first.mustFail(t, "cluster", "health", "--check"), lost)
	matches(t, "without --yes", first.mustFail(t, "topic", "accept-loss", "single"), "nothing was changed")
	matches(t, "an intact topic", first.mustFail(t, "topic", "accept-loss", "copied", "--yes"), "no partition")
	matches(t, "with --yes", first.mustRun(t, "topic", "accept-loss", "single", "--yes"),
		`(?s)^single-\d is online.*transactions may no longer be atomic`)
	first.mustRun(t, "cluster", "health", "--wait", "1m")

	first.Kill() // the quorum needs the new disk's vote
	third.mustRun(t, "topic", "create", "after", "-r", "1")
	if records := third.node().consumeAll(t, "copied", 3); string(records[2].Value) != "c" {
		t.Errorf("the last record is %q", records[2].Value)
	}
}

func TestTheReplicasOfAKilledBrokerAreRebuilt(t *testing.T) {
	t.Parallel()
	c := startProcesses(t, bothRoles, "broker")
	first := c.nodes[0]
	first.mustRun(t, "topic", "create", "t", "-p", "1", "-r", "2")
	first.produceLines(t, "t", "a\nb\nc\n")
	health := func(text string) {
		t.Helper()
		eventually(t, "health says "+text, func() (any, bool) {
			out := first.mustRun(t, "cluster", "health")
			return out, strings.Contains(out, text)
		})
	}
	c.nodes[1].Kill()
	health("No other broker can take its replicas")
	c.add("broker")
	health("its replicas will be rebuilt on other brokers in")
	first.mustRun(t, "config", "set", "cluster", "ottla.rebuild.after.ms=100")
	await(t, time.Minute, "the replica is rebuilt", func() bool {
		topics, err := first.node().admin(t).ListTopics(t.Context(), "t")
		replicas := slices.Sorted(slices.Values(topics["t"].Partitions[0].Replicas))
		return err == nil && slices.Equal(replicas, []int32{1, 3})
	})
	health("node 2 is down. It holds no replicas")
	first.mustRun(t, "cluster", "decommission", "2")
	first.mustRun(t, "cluster", "health", "--wait", "1m")
	first.node().consumeAll(t, "t", 3)
}
