//go:build clients

package clients

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla/integration/process"
)

// trashedKinds has the flags of "ottla topic create" for each topic. Each has a queue of the same name.
var trashedKinds = map[string]string{
	"plain": "--config retention.ms=30d", "compacted": "--config cleanup.policy=compact",
	"tiered": "--tiered --config local.retention.ms=1s", "diskless": "--diskless",
}

// trashCluster is three nodes with one store.
type trashCluster struct {
	t   *testing.T
	ctx context.Context
	all nodes
}

func formTrashCluster(ctx context.Context, t *testing.T) *trashCluster {
	settings := []string{"--storage", "file://" + t.TempDir(), "--set", "group.initial.rebalance.delay.ms=0"}
	all := nodes{startOttla(t, settings...)}
	for range 2 {
		all = append(all, startOttla(t, slices.Concat(settings, all[0].joinArgs(t))...))
		all.await(t)
	}
	t.Cleanup(func() {
		for _, b := range all {
			b.Kill()
		}
	})
	return &trashCluster{t, ctx, all}
}

// run returns the output of an ottla command.
func (c *trashCluster) run(command string, input ...string) string {
	c.t.Helper()
	cmd := exec.CommandContext(c.ctx, process.Binary, append(strings.Fields(command), "-b", c.all[0].address)...)
	cmd.Stdin = strings.NewReader(strings.Join(input, "\n"))
	return standardOutput(c.t, cmd)
}

func (c *trashCluster) kafkaTopics(args ...string) string {
	c.t.Helper()
	args = append(args, "--bootstrap-server", c.all[0].address)
	return standardOutput(c.t, kafkaLibs(c.t).Tool(c.ctx, "256m", topics, args...))
}

// produceAndConsume writes a record, and expects one from a consumer group and from the queue.
func (c *trashCluster) produceAndConsume(queue, topic, value, want string) {
	c.t.Helper()
	c.run("produce "+topic+" --key "+value, value)
	for _, reader := range []string{"--group readers", "--share --group " + queue} {
		if got := strings.TrimSpace(c.run("consume " + topic + " --count 1 " + reader)); got != want {
			c.t.Fatalf("%s %s gave %q, want %q", topic, reader, got, want)
		}
	}
}

// deleteAll returns the records that the topics had.
func (c *trashCluster) deleteAll() map[string]string {
	records := map[string]string{}
	for topic := range trashedKinds {
		records[topic] = c.run("consume " + topic + " --exit-at-end --output json")
	}
	c.kafkaTopics("--delete", "--topic", "plain,compacted,tiered,diskless")
	for topic := range strings.FieldsSeq(c.kafkaTopics("--list", "--exclude-internal")) {
		if !strings.HasPrefix(topic, "dlq.") {
			c.t.Errorf("kafka-topics lists %s", topic)
		}
	}
	return records
}

func (c *trashCluster) restartAll() {
	for _, b := range c.all {
		b.Kill()
	}
	var starts sync.WaitGroup
	for _, b := range c.all {
		starts.Go(func() { b.restart(c.t) })
	}
	starts.Wait()
	c.all.await(c.t)
}

func (c *trashCluster) expectRecords(topic, want string) {
	c.t.Helper()
	if got := c.run("consume " + topic + " --exit-at-end --output json"); got != want {
		c.t.Errorf("%s has\n%s\nwant\n%s", topic, got, want)
	}
}

func TestTheCLIRestoresWhatKafkaTopicsHasDeleted(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	c := formTrashCluster(ctx, t)
	for topic, flags := range trashedKinds {
		c.run("topic create " + topic + " --partitions 1 " + flags)
		c.run("queue create " + topic)
		c.run("produce "+topic+" --key a", "a")
		c.produceAndConsume(topic, topic, "b", "a")
	}
	c.run("storage flush")
	records := c.deleteAll()
	c.restartAll()
	for topic := range trashedKinds {
		c.run("topic restore " + topic)
		c.expectRecords(topic, records[topic])
		c.produceAndConsume(topic, topic, "c", "b")
	}

	records = c.deleteAll()
	for topic := range trashedKinds {
		c.run("topic create " + topic + " --partitions 1")
		c.produceAndConsume(topic, topic, "x", "x")
	}
	c.restartAll()
	for topic := range trashedKinds {
		old := topic + "-old"
		c.run("topic restore " + topic + " --as " + old)
		c.expectRecords(old, strings.ReplaceAll(records[topic], topic, old))
		c.produceAndConsume(topic, old, "d", "c")
		c.produceAndConsume(topic, topic, "y", "y")
	}
}
