//go:build skew

package skew

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
)

// lastWithKafkasDefaults is 1.0, which ages records by their timestamps and acknowledges with one in-sync replica.
const lastWithKafkasDefaults = "3a787ce9"

func (n *node) produceAt(topic string, timestamp time.Time) {
	n.t.Helper()
	cl := n.client(kgo.DefaultProduceTopic(topic))
	defer cl.Close()
	if err := cl.ProduceSync(n.t.Context(), &kgo.Record{Timestamp: timestamp}).FirstErr(); err != nil {
		n.t.Fatalf("produce to %s: %v", topic, err)
	}
}

// startOffset returns the log start of a topic's first partition.
func (n *node) startOffset(topic string) int64 {
	n.t.Helper()
	cl := n.client()
	defer cl.Close()
	starts, err := kadm.NewClient(cl).ListStartOffsets(n.t.Context(), topic)
	start, listed := starts.Lookup(topic, 0)
	if err != nil || !listed || start.Err != nil {
		n.t.Fatalf("start of %s: %v %v", topic, err, start.Err)
	}
	return start.Offset
}

func TestAnUpgradeUnderLoadBringsTheSafeDefaultsAndDeletesNothingSooner(t *testing.T) {
	old := past(t, lastWithKafkasDefaults)
	now := present(t, old)
	frequentChecks := process.Set("log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0")
	a := newNode(t)
	a.Args = frequentChecks
	a.start(old)
	nodes := []*node{a, newNode(t, a.JoinArgs()...), newNode(t, a.JoinArgs()...)}
	for _, n := range nodes[1:] {
		n.Args = frequentChecks
		n.start(old)
	}
	awaitHealth := func() { a.ottla(now, 0, "^all is well", "cluster", "health", "--wait", "1m") }
	awaitHealth()
	a.ottla(now, 0, "", "topic", "create", "ahead", "--config", "retention.ms=1")
	a.ottla(now, 0, "", "topic", "create", "backlog")
	a.ottla(now, 0, "", "topic", "create", "chosen", "--config", "min.insync.replicas=1")
	a.produceAt("ahead", time.Now().Add(50*time.Minute)) // 1.0 keeps it for that long
	l := startLoad(t, nodes)

	for _, n := range nodes {
		n.stop()
		n.start(now)
		awaitHealth()
	}
	a.produceAt("backlog", time.Now().AddDate(0, -1, 0))
	a.ottla(now, 0, `^1\n$`, "config", "get", "topic/backlog", "min.insync.replicas")

	a.awaitClock()
	a.ottla(now, 0, "the upgrade is finalized", "cluster", "finalize")
	for _, n := range nodes {
		n.awaitLevel(now.level)
	}
	a.ottla(now, 0, `^2\n$`, "config", "get", "topic/backlog", "min.insync.replicas")
	a.ottla(now, 0, `^1\n$`, "config", "get", "topic/chosen", "min.insync.replicas")

	// While these records expire one after another, every broker checks retention several times.
	for _, topic := range []string{"expires-1", "expires-2", "expires-3"} {
		a.ottla(now, 0, "", "topic", "create", topic, "--config", "retention.ms=1")
		a.produceAt(topic, time.Now().AddDate(1, 0, 0))
		await(t, "a record from the future expires", func() bool { return a.startOffset(topic) == 1 })
	}
	for _, topic := range []string{"ahead", "backlog"} {
		if a.startOffset(topic) != 0 {
			t.Errorf("retention has deleted the record of %s", topic)
		}
	}
	l.stop()
	l.check(a)
}
