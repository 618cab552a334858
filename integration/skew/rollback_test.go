//go:build skew

package skew

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// frequentSnapshots makes each build start from snapshots that the other one has written.
var frequentSnapshots = []string{"--set", "metadata.log.max.record.bytes.between.snapshots=2048",
	"--set", "offsets.topic.num.partitions=3", "--set", "transaction.state.log.num.partitions=3"}

// ottla runs a command of a build against the node, and checks its exit code and its output.
func (n *node) ottla(b build, code int, pattern string, args ...string) {
	n.t.Helper()
	c := exec.CommandContext(n.t.Context(), b.binary, append(args, "--brokers", n.Address)...)
	out, err := c.CombinedOutput()
	if c.ProcessState.ExitCode() != code || !regexp.MustCompile(pattern).Match(out) {
		n.t.Fatalf("ottla %v: %v, want exit code %d and %q\n%s", args, err, code, pattern, out)
	}
}

// finalizeAtMs is when the active controller intends to finalize the upgrade; 0 if it does not.
func (n *node) finalizeAtMs() int64 {
	n.t.Helper()
	cl := n.client()
	defer cl.Close()
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic: protocol.MetadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}
	resp, err := req.RequestWith(n.t.Context(), cl)
	var u protocol.Upgrade
	if err == nil {
		resp.UnknownTags.Each(func(tag uint32, value []byte) {
			if tag == protocol.UpgradeTag {
				err = json.Unmarshal(value, &u)
			}
		})
	}
	if err != nil {
		n.t.Fatal(err)
	}
	return u.FinalizeAtMs
}

// awaitClock waits until the last registration of an upgrade has started the clock.
func (n *node) awaitClock() (atMs int64) {
	n.t.Helper()
	await(n.t, "the upgrade clock runs", func() bool {
		atMs = n.finalizeAtMs()
		return atMs != 0
	})
	return atMs
}

func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for giveUp := time.After(time.Minute); !holds(); {
		select {
		case <-giveUp:
			t.Fatalf("not within a minute: %s", what)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

const (
	loadTopic      = "load"
	loadPartitions = 6
)

// load writes numbered records with acks=all, and commits the count of those acknowledged as a group's offset.
type load struct {
	acknowledged, committed atomic.Int64
	stop                    func()
}

func startLoad(t *testing.T, nodes []*node) *load {
	t.Helper()
	var seeds []string
	for _, n := range nodes {
		seeds = append(seeds, n.Address)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.DefaultProduceTopic(loadTopic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.AlwaysRetryEOF()) // otherwise a stop during a connection's first request counts as a missing login
	if err != nil {
		t.Fatal(err)
	}
	configs := map[string]*string{"min.insync.replicas": new("2")}
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), loadPartitions, 3, configs, loadTopic); err != nil {
		t.Fatal(err)
	}
	l, stopping, stopped := &load{}, make(chan struct{}), make(chan struct{})
	l.stop = func() {
		close(stopping)
		<-stopped
	}
	t.Cleanup(func() {
		cl.Close()
		<-stopped
	})
	go func() {
		defer close(stopped)
		for l.round(t, cl) {
			select {
			case <-stopping:
				return
			case <-time.After(5 * time.Millisecond):
			}
		}
	}()
	return l
}

// round writes ten records to each partition. Record i goes to partition i % loadPartitions.
func (l *load) round(t *testing.T, cl *kgo.Client) bool {
	var records []*kgo.Record
	for i := l.acknowledged.Load(); len(records) < 10*loadPartitions; i++ {
		records = append(records, &kgo.Record{Partition: int32(i % loadPartitions), Value: fmt.Append(nil, i)})
	}
	if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Errorf("produce: %v", err)
		return false
	}
	var offsets kadm.Offsets
	count := l.acknowledged.Add(int64(len(records)))
	offsets.AddOffset(loadTopic, 0, count, -1)
	// A commit may fail while its coordinator moves; only an acknowledged one has to last.
	if kadm.NewClient(cl).CommitAllOffsets(t.Context(), loadTopic, offsets) == nil {
		l.committed.Store(count)
	}
	return true
}

// check wants every acknowledged record once and in order, and the last acknowledged commit.
func (l *load) check(n *node) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	cl := n.client(kgo.ConsumeTopics(loadTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer cl.Close()
	for read := int64(0); read < l.acknowledged.Load(); {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			n.t.Fatalf("after %d of %d records: %v", read, l.acknowledged.Load(), err)
		}
		for _, r := range fetches.Records() {
			if want := strconv.FormatInt(r.Offset*loadPartitions+int64(r.Partition), 10); string(r.Value) != want {
				n.t.Fatalf("partition %d has %s at offset %d, want %s", r.Partition, r.Value, r.Offset, want)
			}
			read++
		}
	}
	offsets, err := kadm.NewClient(cl).FetchOffsets(ctx, loadTopic)
	if o, _ := offsets.Lookup(loadTopic, 0); err != nil || l.committed.Load() == 0 || o.At < l.committed.Load() {
		n.t.Errorf("the group's offset is %d, but %d was acknowledged: %v", o.At, l.committed.Load(), err)
	}
	n.t.Logf("%d records were acknowledged, and all were read", l.acknowledged.Load())
}

func TestUpgradeRollbackAndFinalizeUnderLoad(t *testing.T) { fromEachRelease(t, rollBackUnderLoad) }

func rollBackUnderLoad(t *testing.T, old, now build) {
	a := newNode(t)
	a.Args = frequentSnapshots
	a.start(old)
	nodes := []*node{a, newNode(t, a.JoinArgs()...), newNode(t, a.JoinArgs()...)}
	for _, n := range nodes[1:] {
		n.Args = frequentSnapshots
		n.start(old)
	}
	if findings := a.awaitHealth(now); len(findings) > 0 {
		t.Fatalf("a new cluster has notices: %+v", findings)
	}
	l := startLoad(t, nodes)
	check := func(n *node) {
		t.Helper()
		n.awaitHealth(now)
		from := l.acknowledged.Load()
		await(t, "records are acknowledged", func() bool { return l.acknowledged.Load() > from+1000 })
		if level := n.level(); level != old.level {
			t.Fatalf("level %d before finalization", level)
		}
	}

	if old.rolls() {
		switchTo(nodes[2:], old, now, check)
		a.ottla(now, 1, "older version is registered for nodes 1, 2", "cluster", "finalize")
		switchTo(nodes[:1], old, now, check)
		a.ottla(now, 1, "older version is registered for node 2", "cluster", "finalize", "--dry-run")
		switchTo(nodes[1:2], old, now, check)
	} else {
		switchTo(nodes, old, now, check)
	}
	firstClock := a.awaitClock()
	a.ottla(now, 0, "features wait: ottla.metadata.*turned on at", "cluster", "health", "--check")
	if old.name == firstRelease { // it has no group configs
		a.ottla(now, 1, "ottla cluster finalize", "config", "set", "group/g", "consumer.session.timeout.ms=50000")
	}

	for _, b := range []build{old, now} {
		switchTo(nodes, old, b, check)
	}
	if again := a.awaitClock(); again <= firstClock {
		t.Errorf("the clock ran on through the rollback: %d, and before it %d", again, firstClock)
	}
	a.ottla(now, 0, "the upgrade is finalized", "cluster", "finalize")
	for _, n := range nodes {
		n.awaitLevel(now.level)
	}
	a.ottla(now, 0, "", "config", "set", "group/g", "consumer.session.timeout.ms=50000")
	nodes[2].stop()
	nodes[2].refuses(old)
	nodes[2].start(now)
	l.stop()
	l.check(nodes[2])
}

// No controller of this build sees the rollback of a single node. The node is killed, not stopped.
func TestASingleNodeGoesBackUntilItIsFinalized(t *testing.T) { fromEachRelease(t, rollBackSingleNode) }

func rollBackSingleNode(t *testing.T, old, now build) {
	n := newNode(t)
	n.Args = frequentSnapshots
	var topics []string
	var clocks []int64
	for i, b := range []build{old, now, old, now, now} {
		n.start(b)
		topics = append(topics, fmt.Sprint("t", i))
		n.fill(topics[i])
		n.check(topics...)
		if level := n.level(); level != old.level {
			t.Fatalf("level %d before finalization", level)
		}
		if b == now {
			clocks = append(clocks, n.awaitClock())
		}
		n.Kill()
	}
	if clocks[1] <= clocks[0] || clocks[2] != clocks[1] {
		t.Errorf("a rollback must restart the clock, and a restart must not: %v", clocks)
	}
	n.start(now)
	n.ottla(now, 0, "", "config", "set", "cluster", "ottla.finalize.after.ms=0")
	n.awaitLevel(now.level)
	n.stop()
	n.refuses(old)
	n.start(now)
	n.check(topics...)
}

// A node of the first release cannot be told to stop, so health has to report it for as long as it runs.
func TestHealthReportsAnOldNodeOfTheEarlierReleaseAfterARecovery(t *testing.T) {
	old := past(t, firstRelease)
	now := present(t, old)
	a := newNode(t)
	a.start(old)
	b := newNode(t, a.JoinArgs()...)
	b.start(old)
	a.ottla(now, 0, "", "topic", "create", "t", "-p", "1", "-r", "2")
	a.awaitHealth(now)
	b.Kill()
	args := []string{"cluster", "recover", "--data", b.Data, "--yes"}
	out, err := exec.Command(now.binary, args...).CombinedOutput()
	if err == nil || !regexp.MustCompile("node 1 .* is its active controller").Match(out) {
		t.Fatalf("beside a working quorum: %v\n%s", err, out)
	}
	if out, err := exec.Command(now.binary, append(args, "--force")...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	b.start(now)
	reports := func(pattern string) func() bool {
		return func() bool {
			out, err := exec.Command(now.binary, "cluster", "health", "--brokers", b.Address).Output()
			return err == nil && regexp.MustCompile(pattern).Match(out)
		}
	}
	await(t, "health reports the old node", reports("^old node 1 is running at "+a.Address))
	b.fill("beside")
	b.check("beside")
	a.stop()
	await(t, "health reports that it has stopped", reports("old node 1 came back"))
}
