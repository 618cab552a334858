//go:build faults

package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/batch"
)

// readerCases flip bits that a reader inside the broker meets before the scrubber does.
func readerCases() []fault {
	oneShard := []string{
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"share.coordinator.state.topic.num.partitions=1",
	}
	return []fault{
		{id: "flip-queues", name: "a bit flips in each field of a job's batch, on the leader of a queue", runs: 1,
			run: repeat(3, flipsUnderQueues, oneShard...)},
		{id: "flip-coordinators", name: "a bit flips in the log that the next coordinator loads", runs: 1,
			run: repeat(3, flipsUnderCoordinators, oneShard...)},
		{id: "flip-alone", name: "a bit flips in the only replica of a queue, and of a stopped node",
			run: func(r *rig) { flipsWithoutAnotherReplica(r, oneShard) }},
	}
}

// bitFlip is a bit in a batch.
type bitFlip struct {
	field string
	at    int64
	mask  byte
}

var (
	flipOffsetFar = bitFlip{"base offset, by 65536", 5, 1}
	flipMagic     = bitFlip{"magic", 16, 1}
	batchFlips    = []bitFlip{
		flipOffsetFar, {"base offset, by 1", 7, 1}, {"length", 11, 4}, flipMagic, {"CRC", 18, 1},
		{"control attribute", 22, 0x20}, {"last offset delta", 26, 0x10}, {"payload", batch.HeaderSize + 6, 1},
	}
)

// flipSecondBatch waits until the partition's first segment holds three batches, and corrupts the second.
func (n *node) flipSecondBatch(topic string, partition int32, f bitFlip) {
	n.rig.Helper()
	file := filepath.Join(n.partition(topic, partition), "00000000000000000000.log")
	var starts []int64
	n.rig.must(poll("three batches in the file", func() bool {
		b, _ := os.ReadFile(file) // it may not exist yet
		starts = nil
		var h batch.Header
		for at := 0; batch.CheckCRC(b[at:]) && batch.ParseHeader(b[at:], &h) == nil; at += h.Size() {
			starts = append(starts, int64(at))
		}
		return len(starts) >= 3
	}), "%s", file)
	n.rig.note("a bit of the %s flips in %s of node %d", f.field, place(file), n.number)
	n.rig.flip(file, starts[1]+f.at, f.mask)
}

// jobsPerPartition are written in batches of one, in transactions of which every third aborts.
const jobsPerPartition = 6

// produceJobs returns the values of the committed jobs.
func (n *node) produceJobs(topic string, partitions int) (committed []string) {
	n.rig.Helper()
	ctx := n.rig.Context()
	cl := n.client(kgo.TransactionalID(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	for i := range jobsPerPartition {
		commit := i%3 != 2
		n.rig.must(cl.BeginTransaction(), "begin")
		var jobs []*kgo.Record
		for p := range int32(partitions) {
			jobs = append(jobs, &kgo.Record{Topic: topic, Partition: p, Value: fmt.Appendf(nil, "%d/%d", p, i)})
			if commit {
				committed = append(committed, string(jobs[p].Value))
			}
		}
		n.rig.must(cl.ProduceSync(ctx, jobs...).FirstErr(), "produce")
		n.rig.must(cl.EndTransaction(ctx, kgo.TransactionEndTry(commit)), "end the transaction")
	}
	return committed
}

// shareGroup configures a group that reads committed jobs from the start. With features it scans the log.
func (n *node) shareGroup(group string, features bool) {
	n.rig.Helper()
	conn, err := dialRaw(n.kafka)
	n.rig.must(err, "dial")
	defer conn.close()
	for name, value := range map[string]string{
		"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed",
		"ottla.share.delay.enable": fmt.Sprint(features),
	} {
		n.rig.must(conn.setConfigs(kmsg.ConfigResourceTypeGroupConfig, name, value, group), "set %s", name)
	}
}

// awaitJobs consumes until every wanted job has come. Any other job fails the case.
func (r *rig) awaitJobs(cl *kgo.Client, wanted []string) {
	r.Helper()
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	for missing := slices.Clone(wanted); len(missing) > 0; {
		r.must(ctx.Err(), "these jobs were never delivered: %v", missing)
		cl.PollFetches(ctx).EachRecord(func(job *kgo.Record) {
			if !slices.Contains(wanted, string(job.Value)) {
				r.Errorf("job %q at offset %d was delivered", job.Value, job.Offset)
			}
			missing = slices.DeleteFunc(missing, func(v string) bool { return v == string(job.Value) })
		})
	}
}

// fullyReplicated waits until every replica of the topic is in sync, and returns its partitions.
func (c *cluster) fullyReplicated(topic string) (partitions []kmsg.MetadataResponseTopicPartition) {
	c.Helper()
	conn, err := dialRaw(c.running()[0].kafka)
	c.must(err, "dial")
	defer conn.close()
	c.must(poll("full ISRs", func() bool {
		metadata, err := conn.metadata(topic)
		c.must(err, "metadata")
		partitions = metadata.Topics[0].Partitions
		return len(partitions) > 0 && !slices.ContainsFunc(partitions,
			func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < len(c.nodes) })
	}), "%s", topic)
	return partitions
}

func flipsUnderQueues(c *cluster) {
	first, flipped := c.nodes[0], map[*node]float64{}
	admin := kadm.NewClient(first.client())
	defer admin.Close()
	for _, features := range []bool{false, true} {
		topic := c.name("jobs")
		_, err := admin.CreateTopic(c.Context(), int32(len(batchFlips)), 3, nil, topic)
		c.must(err, "create %s", topic)
		first.shareGroup(topic, features)
		jobs := first.produceJobs(topic, len(batchFlips))
		for _, p := range c.fullyReplicated(topic) {
			leader := c.numbered(p.Leader)
			leader.flipSecondBatch(topic, p.Partition, batchFlips[p.Partition])
			flipped[leader]++
		}
		cl := first.client(kgo.ShareGroup(topic), kgo.ConsumeTopics(topic), kgo.MetadataMinAge(100*time.Millisecond),
			kgo.FetchMaxWait(200*time.Millisecond))
		c.awaitJobs(cl, jobs)
		cl.Close()
	}
	for n, want := range flipped {
		c.must(poll("repair", func() bool { return n.repaired() >= want }), "node %d\n%s", n.number, n.tail())
	}
}

// coordinated is some state of each coordinator. Every element was written in a batch of its own.
type coordinated struct {
	*cluster
	client *kgo.Client
	topic  string
}

const coordinatedKeys = 4

func (s *coordinated) key(i int) string { return fmt.Sprint(s.topic, "-", i) }

// write commits an offset, registers a transactional id and sets a share group's start offset.
func (s *coordinated) write(i int) error {
	ctx, admin := s.Context(), kadm.NewClient(s.client)
	offsets := kadm.OffsetsList{{Topic: s.topic, At: int64(i), LeaderEpoch: -1}}.Offsets()
	if err := admin.CommitAllOffsets(ctx, s.key(i), offsets); err != nil {
		return err
	}
	producer := s.running()[0].client(kgo.TransactionalID(s.key(i)))
	defer producer.Close()
	if _, _, err := producer.ProducerID(ctx); err != nil {
		return err
	}
	req := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	req.GroupID, req.Topics = "share-"+s.key(i), []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: s.topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}},
	}
	resp, err := req.RequestWith(ctx, s.client)
	if err != nil || resp.ErrorCode != 0 {
		return errors.Join(err, kerr.CoordinatorNotAvailable)
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// check fails until the coordinators show what write has stored.
func (s *coordinated) check(i int) error {
	ctx, admin := s.Context(), kadm.NewClient(s.client)
	offsets, err := admin.FetchOffsets(ctx, s.key(i))
	if o, ok := offsets.Lookup(s.topic, 0); !ok || o.At != int64(i) {
		return fmt.Errorf("group %s has the offsets %v: %v", s.key(i), offsets, err)
	}
	transactions, err := admin.DescribeTransactions(ctx, s.key(i))
	if t, ok := transactions[s.key(i)]; !ok || t.Err != nil {
		return fmt.Errorf("transactional id %s: %v, %v", s.key(i), t.Err, err)
	}
	shares, err := admin.DescribeShareGroupOffsets(ctx, "share-"+s.key(i))
	if o, ok := shares["share-"+s.key(i)].Offsets[s.topic][0]; !ok || o.Err != nil || o.StartOffset != 0 {
		return fmt.Errorf("share group %s has the offsets %v: %v", s.key(i), shares, err)
	}
	return nil
}

func (s *coordinated) each(what string, f func(i int) error) {
	s.Helper()
	for i := range coordinatedKeys {
		var err error
		timedOut := poll(what, func() bool { err = f(i); return err == nil })
		s.must(timedOut, "%v", err)
	}
}

func flipsUnderCoordinators(c *cluster) {
	s := &coordinated{cluster: c, client: c.nodes[0].client(), topic: c.name("state")}
	defer s.client.Close()
	_, err := kadm.NewClient(s.client).CreateTopic(c.Context(), 1, 3, nil, s.topic)
	c.must(err, "create %s", s.topic)
	s.each("writing the state", s.write)
	for _, topic := range []string{"__consumer_offsets", "__transaction_state", "__share_group_state"} {
		for _, f := range []bitFlip{flipOffsetFar, batchFlips[1+c.rnd.IntN(len(batchFlips)-1)]} {
			p := c.fullyReplicated(topic)[0]
			leader := c.numbered(p.Leader)
			next := c.numbered(p.Replicas[slices.IndexFunc(p.Replicas, func(id int32) bool { return id != p.Leader })])
			before := next.repaired()
			next.flipSecondBatch(topic, 0, f)
			leader.stop()
			c.start(leader)
			s.each("the state of before", s.check)
			c.must(poll("repair", func() bool { return next.repaired() > before }), "%s\n%s", topic, next.tail())
		}
	}
}

// awaitOutput runs a command until its output has all the words.
func (n *node) awaitOutput(command string, words ...string) {
	n.rig.Helper()
	binary, err := build("")
	n.rig.must(err, "build")
	var output string
	err = poll(command, func() bool {
		output, _ = shell(binary, append(strings.Fields(command), "--brokers", n.kafka)...) // findings may fail it
		return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(output, w) })
	})
	n.rig.must(err, "want %q in:\n%s", words, output)
}

func flipsWithoutAnotherReplica(r *rig, settings []string) {
	n := r.started(filepath.Join(r.dir, "data"), settings...)
	topic := r.name("jobs")
	n.topic(topic, 1)
	n.shareGroup(topic, true)
	var jobs []string
	for i := range jobsPerPartition {
		jobs = append(jobs, fmt.Sprint("job-", i))
		_, err := n.produce(topic, 0, plainBatch(jobs[i]))
		r.must(err, "produce")
	}
	n.flipSecondBatch(topic, 0, flipOffsetFar)
	cl := n.client(kgo.ShareGroup(topic), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(200*time.Millisecond))
	defer cl.Close()
	r.awaitJobs(cl, jobs[:1])
	n.awaitOutput("cluster health", topic+"-0 is corrupt on node", "offsets 1 to 5", "stay readable")
	n.awaitOutput("queue explain "+topic, "cannot be read", "offsets 1 to 5")

	// Deleting the corrupt records, as health advises, lets the queue go on.
	_, err := n.produce(topic, 0, plainBatch("later"))
	r.must(err, "produce")
	upTo := kadm.OffsetsList{{Topic: topic, At: jobsPerPartition}}.Offsets()
	deleted, err := kadm.NewClient(cl).DeleteRecords(r.Context(), upTo)
	r.must(errors.Join(err, deleted.Error()), "delete the corrupt records")
	r.awaitJobs(cl, []string{"later"})
	cl.Close()

	s := n.shelf(1, 5)
	n.stop()
	n.flipSecondBatch(s.topic, 0, flipMagic)
	n.mustStart()
	n.awaitOutput("cluster health", s.topic+"-0 is offline", "serves no reads and no writes")
	n.stop()
}
