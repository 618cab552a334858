//go:build storage

package storage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/admin/storageadmin"
	"ottla/internal/storage/object"
	"ottla/internal/storage/restore"
)

// restoreCommand builds the directory of the first node.
func (c *cluster) restoreCommand(flags ...string) []string {
	return append([]string{"cluster", "restore", "--from", c.settings["ottla.storage.url"], "--data", c.Nodes[0].Data,
		"--config", c.configFile(), "--secret-file", c.secret}, flags...)
}

// restoreAndRejoin restores the first node, and lets the others join with empty directories.
func (c *cluster) restoreAndRejoin() (report restore.Report) {
	c.t.Helper()
	c.Decode(&report, c.restoreCommand()...)
	c.Start(c.Nodes[0])
	for _, n := range c.Nodes[1:] {
		c.join(n)
	}
	c.AwaitHealth()
	await(c.t, func() error { // the controller updates the list in its next round
		if configs := c.Ottla("config", "list", "cluster"); strings.Contains(configs, "ottla.recovery.lost.nodes") {
			return fmt.Errorf("nodes are still listed as lost:\n%s", configs)
		}
		return nil
	})
	return report
}

func restoreAfterAFlush(t *testing.T, c *cluster) {
	maps.Copy(c.settings, map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":           "User:ANONYMOUS", "sasl.enabled.mechanisms": "SCRAM-SHA-256",
		"ottla.storage.journal.interval.ms": "3600000", // only the flush uploads it
	})
	c.form(3)
	c.create("events", 1, "remote.storage.enable=true", "max.message.bytes=500000")
	c.createTrafficTopics("remote.storage.enable=true")
	c.administer()
	traffic := c.newGoTraffic()
	for round := range 30 {
		need(t, traffic.round(patient(t), round))
	}
	need(t, traffic.finish(patient(t)))
	producer := c.client()
	c.fill(producer, "events", 0, 0, 100)
	member := c.client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("events"), kgo.DisableAutoCommit())
	need(t, member.CommitRecords(patient(t), expectNext(t, member, 0, 100)...))
	c.Ottla("queue", "create", "work", "--topic", "events", "--max-deliveries", "7")
	worker := c.worker("work", "events", 100)
	accept(t, worker, expectNext(t, worker, 0, 100))
	c.Ottla("queue", "create", "half", "--topic", "events")
	c.Ottla("consume", "events", "--share", "--group", "half", "--count", "40")
	var half kadm.Offsets
	half.AddOffset("events", 0, 40, -1)
	need(t, c.admin().CommitAllOffsets(patient(t), "paused", half))

	before := c.contents()
	c.Ottla("storage", "flush")
	c.loseEveryDisk()
	report := c.restoreAndRejoin()
	for _, p := range report.Partitions {
		if p.AsOf == nil || p.LostFrom != p.LostTo {
			t.Errorf("the restore lists a loss: %+v", p)
		}
	}
	// The suite's delete delay keeps less than the default, so the restore names it and does not inherit it.
	const notInherited = "Set them again if you want them: ottla.storage.delete.delay.ms=1000"
	warnsOnlyOfTheDelay := len(report.Warnings) == 1 && strings.HasSuffix(report.Warnings[0], notInherited)
	if len(report.Moved) > 0 || !warnsOnlyOfTheDelay {
		t.Errorf("the restore has moved %+v, and warns of %q", report.Moved, report.Warnings)
	}
	sameLines(t, "after the restore", c.contents(), before)

	// The running clients go on. The transactional one is restarted, as the command asks.
	c.fill(producer, "events", 0, 100, 150)
	records := expectNext(t, member, 100, 150)
	await(t, func() error { return member.CommitRecords(patient(t), records...) }) // until it has rejoined
	accept(t, worker, expectNext(t, worker, 100, 150))
	expectNext(t, c.worker("half", "events", 200), 40, 150)
	expectNext(t, c.client(kgo.ConsumerGroup("paused"), kgo.ConsumeTopics("events")), 40, 150)
	traffic = c.newGoTraffic()
	for round := 30; round < 40; round++ {
		need(t, traffic.round(patient(t), round))
	}
	checkOrders(t, lines(c.read("orders", kgo.ReadCommitted())), map[string]int{"go": 40}, true)

	alice := c.client(kgo.SeedBrokers(c.sasl[c.Nodes[0]]),
		kgo.SASL(scram.Auth{User: "alice", Pass: "alice's password"}.AsSha256Mechanism()))
	c.fill(alice, "events", 0, 150, 160)
	err := alice.ProduceSync(patient(t), &kgo.Record{Topic: "jobs"}).FirstErr()
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a write without an ACL: %v", err)
	}
	c.Ottla("storage", "flush")
	c.Ottla("storage", "verify", "--deep")
	if p := c.describe("events").Partitions[0]; len(p.ISR) != 3 {
		t.Errorf("the restored topic has %+v", p)
	}
}

// administer creates a user, an ACL, a quota and a cluster-wide config.
func (c *cluster) administer() {
	ctx, adm := patient(c.t), c.admin()
	users, err := adm.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{
		{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "alice's password"},
	})
	need(c.t, errors.Join(err, users.Error()))
	c.Ottla("acl", "allow", "alice", "write", "topic/events")
	quotas, err := adm.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 5e6}},
	}})
	need(c.t, err)
	need(c.t, quotas[0].Err)
	c.Ottla("config", "set", "cluster", "log.retention.ms=864000000")
}

// contents lists what a restore after a flush must keep.
func (c *cluster) contents() (all []string) {
	ctx, adm := patient(c.t), c.admin()
	for _, topic := range []string{"events", "orders", "state", "jobs"} {
		all = append(all, fmt.Sprint(topic, c.describe(topic).ID, c.offsets(earliest, topic), c.offsets(latest, topic)))
		if topic == "state" { // compaction may run at any time
			all = append(all, latestValues(lines(c.read(topic, kgo.ReadCommitted())))...)
			continue
		}
		for _, isolation := range []kgo.IsolationLevel{kgo.ReadUncommitted(), kgo.ReadCommitted()} {
			for _, r := range c.read(topic, isolation) {
				all = append(all, fmt.Sprint(line(r), " ", r.Timestamp.UnixMilli(), r.LeaderEpoch, r.ProducerID))
			}
		}
	}
	for _, group := range []string{"billing", "paused"} {
		offsets, err := adm.FetchOffsets(ctx, group)
		need(c.t, errors.Join(err, offsets.Error()))
		all = append(all, fmt.Sprint(group, offsets["events"][0].At))
	}
	for _, queue := range []string{"work", "half"} {
		all = append(all, fmt.Sprint(queue, c.queueStart(queue, "events")))
	}
	for _, command := range [][]string{
		{"config", "list", "topic/events"}, {"config", "list", "topic/state"}, {"config", "list", "group/work"},
		{"config", "list", "cluster"}, {"user", "list"}, {"acl", "list"}, {"quota", "list"},
	} {
		all = append(all, c.Ottla(command...))
	}
	return all
}

func (c *cluster) queueStart(queue, topic string) int64 {
	c.t.Helper()
	described, err := c.admin().DescribeShareGroupOffsets(patient(c.t), queue)
	need(c.t, errors.Join(err, described[queue].Err, described[queue].Offsets[topic][0].Err))
	return described[queue].Offsets[topic][0].StartOffset
}

func restoreAfterAKill(t *testing.T, c *cluster) {
	c.form(3)
	c.create("prompt", 1, tiered...)
	c.create("lagging", 1, "remote.storage.enable=true")
	c.create("untiered", 1)
	topics := []string{"prompt", "lagging", "untiered"}
	producer := c.client()
	l := c.startLoad(producer, topics...)
	stopTraffic := c.startTransactionsAndJobs(tiered...)
	l.awaitMore(t, 20)
	await(t, func() error { return atLeast("the queue's start", c.queueStart("jobs", "jobs"), 1) })
	c.Ottla("storage", "flush", "lagging")
	await(t, func() error { // until the journal knows of records that the store lacks
		var rehearsal restore.Report
		c.Decode(&rehearsal, c.emptyTwin().restoreCommand("--dry-run")...)
		moves := slices.ContainsFunc(rehearsal.Moved, func(m restore.Move) bool { return m.Topic == "lagging" })
		if !moves || slices.ContainsFunc(rehearsal.Partitions, func(p restore.Partition) bool {
			noObjects := p.Tiered && p.Start == p.End // it would come back empty, at its journaled end
			return noObjects || p.End == 0 && p.Topic != "dlq.jobs" || p.Topic == "lagging" && p.LostFrom == p.LostTo
		}) {
			return fmt.Errorf("the dry run lists %+v", rehearsal)
		}
		return nil
	})
	c.loseEveryDisk()
	producer.Close()
	l.stop()
	stopTraffic()

	report := c.restoreAndRejoin()
	c.checkTransactionsAndJobs(report, false)
	report.Partitions = slices.DeleteFunc(report.Partitions, func(p restore.Partition) bool {
		return !slices.Contains(topics, p.Topic)
	})
	need(t, atLeast("listed partitions", int64(len(report.Partitions)), int64(len(topics))))
	positions, err := c.admin().FetchOffsets(patient(t), "load")
	need(t, errors.Join(err, positions.Error()))
	for _, p := range report.Partitions {
		start, end := int64(p.Start), int64(p.End)
		if p.AsOf == nil || p.Tiered != (p.Topic != "untiered") || p.Tiered && start != 0 || !p.Tiered && start != end {
			t.Fatalf("the restore lists %+v", p)
		}
		for offset, acked := range l.acked {
			o := int64(offset)
			kept, listed := start <= o && o < end, int64(p.LostFrom) <= o && o < int64(p.LostTo)
			if kept && listed || !kept && !listed && acked.Before(*p.AsOf) {
				t.Fatalf("offset %d was acknowledged at %v, but the restore lists %+v", o, acked, p)
			}
		}
		c.expect(p.Topic, 0, start, end)
		position := positions[p.Topic][0].At
		moved := slices.ContainsFunc(report.Moved, func(m restore.Move) bool {
			return m.Topic == p.Topic && int64(m.To) == position
		})
		if position <= 0 || position > end || p.Topic == "lagging" && !moved {
			t.Errorf("the group is at %d in %+v, after the moves %+v", position, p, report.Moved)
		}
		c.fill(c.client(), p.Topic, 0, end, end+10)
	}
	c.Ottla("storage", "flush")
	c.Ottla("storage", "verify", "--deep")
	c.awaitOnlyInStore("prompt")
	c.expect("prompt", 0, 0, c.offsets(latest, "prompt")[0])
}

// startTransactionsAndJobs runs franz-go's traffic and a worker of the queue "jobs". The nodes are to be
// killed under them, so they go on until the returned function is called.
func (c *cluster) startTransactionsAndJobs(configs ...string) (stop func()) {
	c.createTrafficTopics(configs...)
	c.Ottla("queue", "create", "jobs")
	ctx, cancel := context.WithCancel(c.t.Context())
	traffic, worker := c.newGoTraffic(), c.worker("jobs", "jobs", 10, kgo.WithContext(ctx))
	var running sync.WaitGroup
	running.Go(func() {
		for round := 0; traffic.round(ctx, round) == nil; round++ {
			time.Sleep(20 * time.Millisecond)
		}
	})
	running.Go(func() {
		for ctx.Err() == nil {
			worker.PollFetches(ctx) // accepts the jobs of the previous poll
		}
	})
	return func() {
		cancel()
		traffic.transactional.Close()
		traffic.idempotent.Close()
		worker.Close()
		running.Wait()
	}
}

// checkTransactionsAndJobs wants each partition to have a beginning of the traffic, up to the listed end.
// No transaction may be open, and the queue must deliver every job from its position on. A journal,
// unlike a range object, can end within a transaction, which the restore then aborts.
func (c *cluster) checkTransactionsAndJobs(report restore.Report, journaled bool) {
	t := c.t
	markers := 0 // an abort marker follows the listed end
	for _, p := range report.Partitions {
		switch end := c.offsets(latest, p.Topic)[p.Partition]; end {
		case int64(p.End):
		case int64(p.End) + 1:
			markers++
		default:
			t.Errorf("the partition ends at %d, but the restore lists %+v", end, p)
		}
	}
	if markers != report.AbortedDiskless {
		t.Errorf("%d partitions have one offset more than listed, but the restore reports %+v", markers, report)
	}
	written, committed := c.read("orders", kgo.ReadUncommitted()), lines(c.read("orders", kgo.ReadCommitted()))
	var rounds [orderPartitions]int
	for _, r := range written {
		rounds[r.Partition]++
	}
	for p, count := range rounds {
		isLast := func(l string) bool {
			return strings.HasPrefix(l, fmt.Sprint(p, " ")) && strings.HasSuffix(l, fmt.Sprint(" go-", count-1))
		}
		if journaled && !slices.ContainsFunc(committed, isLast) {
			count--
		}
		checkSequence(t, committed, p, map[string]int{"go": count}, aborts)
	}
	jobs, start := lines(c.read("jobs", kgo.ReadUncommitted())), c.queueStart("jobs", "jobs")
	checkSequence(t, jobs, 0, map[string]int{"go": len(jobs)}, func(int) bool { return false })
	if start <= 0 || start > int64(len(jobs)) {
		t.Fatalf("the queue is at %d of %d jobs", start, len(jobs))
	}
	need(t, c.newGoTraffic().round(patient(t), len(jobs)))
	jobs = lines(c.read("jobs", kgo.ReadUncommitted()))
	sameLines(t, "the queue", lines(poll(t, c.worker("jobs", "jobs", 1000), len(jobs[start:]))), jobs[start:])
}

// emptyTwin returns a cluster with the same store, and one node that has no data yet.
func (c *cluster) emptyTwin() *cluster {
	twin := c.another(c.t)
	twin.Add()
	return twin
}

func restoreBesideTheOldCluster(t *testing.T, old *cluster) {
	old.form(3)
	producer := old.client()
	for _, topic := range []string{"trimmed", "deleted", "written"} {
		old.create(topic, 1, tiered...)
		old.fill(producer, topic, 0, 0, 100)
	}
	old.Ottla("storage", "flush")
	restored := old.emptyTwin()
	old.fails("is still running", restored.restoreCommand()...)
	old.Ottla("storage", "flush") // the refusal has taken nothing from it

	old.Ottla(restored.restoreCommand("--force")...)
	records := old.objects(object.KeyPrefix)
	old.deleteRecords("trimmed", 100)
	old.Ottla("topic", "delete", "deleted", "--purge")
	await(t, func() error {
		var status storageadmin.StorageStatus
		old.Decode(&status, "storage", "status")
		for _, b := range status.Brokers {
			if b.Store.Error == "" {
				return fmt.Errorf("node %d has not noticed that it has lost the store", b.Node)
			}
		}
		return atLeast("nodes", int64(len(status.Brokers)), 3)
	})
	everything := old.objects("")
	late := &kgo.Record{Topic: "written", Value: []byte("late")}
	if err := producer.ProduceSync(patient(t), late).FirstErr(); !errors.Is(err, kerr.PolicyViolation) {
		t.Fatalf("the old cluster has answered a write with %v", err)
	}
	old.fails("the flush is incomplete", "storage", "flush", "--timeout", "5s")
	old.fails("another cluster|belongs to", "cluster", "health", "--check")
	old.expect("written", 0, 0, 100)
	for _, n := range old.Nodes {
		n.Kill()
	}
	sameLines(t, "the objects with records", sortedKeys(old.objects(object.KeyPrefix)), sortedKeys(records))
	sameLines(t, "all objects", sortedKeys(old.objects("")), sortedKeys(everything))

	restored.Start(restored.Nodes[0])
	for _, topic := range []string{"trimmed", "deleted", "written"} {
		restored.expect(topic, 0, 0, 100)
	}
	restored.Ottla("storage", "verify", "--deep")
}
