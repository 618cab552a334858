//go:build faults

package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/faults/history"
	"ottla/protocol"
	"ottla/protocol/queueheader"
)

const (
	sharePartitions = 3
	shareLock       = time.Second
	shareLimit      = 4
	shareBackoff    = 40 * time.Millisecond

	// Both groups consume the same jobs. The first has only Kafka's settings; the second has key order,
	// delays and a retry backoff.
	kafkaGroup   = "kafka"
	orderedGroup = "ordered"
)

var shareGroups = []string{kafkaGroup, orderedGroup}

// queueTopic is the topic of a load on queues.
type queueTopic struct {
	*cluster
	topic   string
	topicID protocol.TopicID
	client  *kgo.Client
}

// shareLoad is a producer of jobs, and consumer processes that work on them.
type shareLoad struct {
	queueTopic
	consumers []*shareConsumer
	halt      func()        // stops the producer
	lock      time.Duration // of an acquired record
	// brokersFailed is set by a case that troubles brokers.
	brokersFailed bool

	mu          sync.Mutex
	jobs        []history.Job
	fetches     map[string]consumerEvent
	interrupted map[string]map[int32]int // by group and partition
	confirmed   map[string]int           // acknowledgements, by group and partition as text
}

type shareConsumer struct {
	process *os.Process
	kill    func() // returns when all its output is read
}

func (c *cluster) shareLoad(consumers int) *shareLoad {
	c.Helper()
	return c.shareLoadWithLock(consumers, shareLock)
}

func (c *cluster) shareLoadWithLock(consumers int, lock time.Duration) *shareLoad {
	c.Helper()
	l := &shareLoad{
		queueTopic: queueTopic{cluster: c, topic: c.name("jobs")}, lock: lock,
		fetches: map[string]consumerEvent{}, confirmed: map[string]int{},
		interrupted: map[string]map[int32]int{kafkaGroup: {}, orderedGroup: {}},
	}
	l.client = c.nodes[0].client(kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))
	c.Cleanup(l.client.Close)
	l.topicID = l.createTopic(l.topic, nil)
	for _, group := range shareGroups {
		l.createTopic("dlq."+group, map[string]*string{"errors.deadletterqueue.group.enable": new("true")})
		l.createGroup(group)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var producer sync.WaitGroup
	seed := c.rnd.Uint64()
	producer.Go(func() { l.produce(ctx, rand.New(rand.NewPCG(seed, 0))) })
	l.halt = func() { cancel(); producer.Wait() }
	c.Cleanup(l.halt)
	for range consumers {
		l.consumers = append(l.consumers, l.startConsumer())
	}
	l.awaitProgress("before the faults")
	return l
}

func (l *queueTopic) createTopic(name string, configs map[string]*string) protocol.TopicID {
	l.Helper()
	all := map[string]*string{"min.insync.replicas": new("2")}
	maps.Copy(all, configs)
	created, err := kadm.NewClient(l.client).CreateTopic(l.Context(), sharePartitions, 3, all, name)
	l.must(err, "create %s", name)
	return protocol.TopicID(created.ID)
}

// createGroup configures a share group, and has it start at offset 0.
func (l *shareLoad) createGroup(group string) {
	l.Helper()
	configs := map[string]any{
		"share.record.lock.duration.ms": l.lock.Milliseconds(), "share.delivery.count.limit": shareLimit,
		"errors.deadletterqueue.topic.name": "dlq." + group, "errors.deadletterqueue.copy.record.enable": true,
	}
	if group == orderedGroup {
		configs["ottla.share.order"], configs["ottla.share.delay.enable"] = "key", true
		configs["share.release.backoff.mode"], configs["share.release.backoff.ms"] = "fixed",
			shareBackoff.Milliseconds()
	}
	for name, value := range configs {
		l.configureGroup(group, name, fmt.Sprint(value))
	}
	req, t := kmsg.NewPtrAlterShareGroupOffsetsRequest(), kmsg.AlterShareGroupOffsetsRequestTopic{Topic: l.topic}
	for partition := range int32(sharePartitions) {
		t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: partition})
	}
	req.GroupID, req.Topics = group, append(req.Topics, t)
	var failure error
	err := poll("start offsets", func() bool {
		var resp *kmsg.AlterShareGroupOffsetsResponse
		if resp, failure = req.RequestWith(l.Context(), l.client); failure == nil {
			failure = kerr.ErrorForCode(resp.ErrorCode)
		}
		for i := 0; failure == nil && i < sharePartitions; i++ {
			failure = kerr.ErrorForCode(resp.Topics[0].Partitions[i].ErrorCode)
		}
		return failure == nil
	})
	l.must(err, "create share group %s: %v", group, failure)
}

func (l *shareLoad) configureGroup(group, name, value string) {
	l.Helper()
	conn, err := dialRaw(l.nodes[0].kafka)
	l.must(err, "dial")
	defer conn.close()
	l.must(conn.setConfigs(kmsg.ConfigResourceTypeGroupConfig, name, value, group), "set %s", name)
}

// produce sends 400 jobs a second. The producer is idempotent and never gives up, so each is in the
// topic once.
func (l *shareLoad) produce(ctx context.Context, rnd *rand.Rand) {
	for n := 0; ctx.Err() == nil; n++ {
		kind := plainJob
		if i := rnd.IntN(50); i < 4 {
			kind = []string{poisonJob, rejectedJob, flakyJob, flakyJob}[i]
		}
		job := history.Job{Key: strconv.Itoa(rnd.IntN(100)), Value: fmt.Sprint(kind, " ", n)}
		r := &kgo.Record{Topic: l.topic, Key: []byte(job.Key), Value: []byte(job.Value)}
		if rnd.IntN(20) == 0 {
			due := time.Now().UnixMilli() + rnd.Int64N(1500)
			job.Due = time.UnixMilli(due).UnixNano()
			r.Headers = []kgo.RecordHeader{{Key: queueheader.DeliverAt, Value: strconv.AppendInt(nil, due, 10)}}
		}
		l.client.Produce(l.Context(), r, func(r *kgo.Record, err error) {
			l.mu.Lock()
			defer l.mu.Unlock()
			if job.Partition, job.Offset = r.Partition, r.Offset; err == nil {
				l.jobs = append(l.jobs, job) // a job that failed and is delivered all the same is a phantom
			}
		})
		if n%4 == 0 {
			elapse(10 * time.Millisecond)
		}
	}
}

func (l *shareLoad) startConsumer() *shareConsumer {
	l.Helper()
	spec := consumerSpec{Topic: l.topic, Partitions: sharePartitions, Groups: shareGroups}
	for _, n := range l.nodes {
		spec.Brokers = append(spec.Brokers, n.kafka)
	}
	encoded, err := json.Marshal(spec)
	l.must(err, "consumer")
	log, err := os.OpenFile(filepath.Join(l.dir, "consumers.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	l.must(err, "consumer")
	defer log.Close()
	cmd := exec.Command("/proc/self/exe")
	cmd.Env, cmd.Stderr = append(os.Environ(), consumerVariable+"="+string(encoded)), log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	l.must(err, "consumer")
	l.must(cmd.Start(), "start a consumer")
	var reader sync.WaitGroup
	reader.Go(func() {
		for events := json.NewDecoder(out); ; {
			var e consumerEvent
			if events.Decode(&e) != nil {
				return // the process has ended, possibly in the middle of a line
			}
			l.record(e)
		}
	})
	c := &shareConsumer{process: cmd.Process, kill: sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // fails only if it has ended, which Wait shows
		reader.Wait()
		if err := cmd.Wait(); cmd.ProcessState.Exited() {
			l.Errorf("a consumer ended by itself: %v\n%s", err, l.consumerLog())
		}
	})}
	l.Cleanup(c.kill)
	return c
}

// consumerLog returns the last errors that ended the consumers' sessions.
func (l *shareLoad) consumerLog() string {
	text, err := os.ReadFile(filepath.Join(l.dir, "consumers.log"))
	if err != nil {
		return err.Error()
	}
	return string(text[max(len(text)-3000, 0):])
}

func (l *shareLoad) record(e consumerEvent) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(e.Deliveries) == 0 {
		l.interrupted[e.Group][e.Partition]++
		return
	}
	l.fetches[e.Fetch] = e
	if e.Deliveries[0].Outcome == history.OK {
		l.confirmed[fmt.Sprint(e.Group, e.Partition)] += len(e.Deliveries)
	}
}

// replaceConsumer kills a consumer as a crash does, and starts another.
func (l *shareLoad) replaceConsumer(i int) {
	l.Helper()
	l.did("kill consumer %d", i)
	l.consumers[i].kill()
	for _, group := range shareGroups {
		for partition := range int32(sharePartitions) {
			l.record(consumerEvent{Group: group, Partition: partition})
		}
	}
	l.consumers[i] = l.startConsumer()
}

// awaitProgress waits for more confirmed acknowledgements in every partition of every group.
func (l *shareLoad) awaitProgress(when string) {
	l.Helper()
	l.awaitConfirmed(50, when)
}

func (l *shareLoad) awaitConfirmed(count int, when string) {
	l.Helper()
	l.mu.Lock()
	clear(l.confirmed)
	l.mu.Unlock()
	var confirmed map[string]int
	err := poll("confirmed acknowledgements", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		confirmed = maps.Clone(l.confirmed)
		enough := 0
		for _, n := range l.confirmed {
			enough += min(n/count, 1)
		}
		return enough == len(shareGroups)*sharePartitions
	})
	l.must(err, "%s: only %v\n%s\n%s", when, confirmed, l.consumerLog(), l.nodes[0].tail())
}

// judge undoes the faults, lets the groups finish all jobs, and checks their histories.
func (l *shareLoad) judge() {
	l.Helper()
	l.heal()
	l.awaitProgress("after the faults")
	l.halt()
	ctx, cancel := context.WithTimeout(l.Context(), patience)
	defer cancel()
	l.must(l.client.Flush(ctx), "flush the jobs")
	for _, group := range shareGroups {
		err := l.awaitNoLag(group)
		l.must(err, "group %s\n%s", group, l.consumerLog())
	}
	for _, c := range l.consumers {
		c.kill()
	}
	for _, group := range shareGroups {
		q := l.history(group)
		l.outcome.Figures["deliveries"] += float64(len(q.Deliveries))
		l.outcome.Figures["dead_letters"] += float64(len(q.Letters))
		l.hear(q.Judge())
	}
}

func (l *queueTopic) awaitNoLag(group string) error {
	l.Helper()
	ends := l.endOffsets(l.topic)
	var starts kadm.DescribedShareGroupsOffsets
	err := poll("lag 0", func() bool {
		var err error
		starts, err = kadm.NewClient(l.client).DescribeShareGroupOffsets(l.Context(), group)
		finished := err == nil
		ends.Each(func(end kadm.ListedOffset) {
			finished = finished && starts[group].Offsets[l.topic][end.Partition].StartOffset == end.Offset
		})
		return finished
	})
	if err != nil {
		return fmt.Errorf("%w: at %+v of %+v", err, starts, ends)
	}
	return nil
}

func (l *queueTopic) endOffsets(topic string) (ends kadm.ListedOffsets) {
	l.Helper()
	l.must(poll("end offsets", func() bool {
		var err error
		ends, err = kadm.NewClient(l.client).ListEndOffsets(l.Context(), topic)
		return err == nil && ends.Error() == nil
	}), "%s", topic)
	return ends
}

func (l *shareLoad) history(group string) *history.Queue {
	l.Helper()
	q := &history.Queue{
		DeliveryLimit: shareLimit, Jobs: l.jobs, Letters: l.deadLetters(group), Interrupted: l.interrupted[group],
		BrokersFailed: l.brokersFailed, Lock: l.lock,
	}
	if group == orderedGroup {
		q.Backoff, q.Delays, q.KeyOrder = shareBackoff, true, true
	}
	for _, e := range l.fetches {
		if e.Group == group {
			q.Deliveries = append(q.Deliveries, e.Deliveries...)
		}
	}
	return q
}

func (l *queueTopic) readAll(topic string) (records []*kgo.Record) {
	l.Helper()
	count := 0
	l.endOffsets(topic).Each(func(end kadm.ListedOffset) { count += int(end.Offset) })
	cl := l.nodes[0].client(kgo.ConsumeTopics(topic))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(l.Context(), patience)
	defer cancel()
	for len(records) < count {
		fetches := cl.PollFetches(ctx)
		l.must(fetches.Err(), "read %s", topic)
		records = append(records, fetches.Records()...)
	}
	return records
}

func (l *shareLoad) deadLetters(group string) (letters []history.DeadLetter) {
	l.Helper()
	for _, r := range l.readAll("dlq." + group) {
		headers := map[string]string{}
		for _, h := range r.Headers {
			headers[h.Key] = string(h.Value)
		}
		letter := history.DeadLetter{
			Key: string(r.Key), Value: string(r.Value),
			Rejected: headers[queueheader.DeadLetterMessage] == "Offset rejected by client.",
		}
		_, err := fmt.Sscan(headers[queueheader.DeadLetterPartition]+" "+headers[queueheader.DeadLetterOffset]+" "+
			headers[queueheader.DeadLetterDeliveryCount], &letter.Partition, &letter.Offset, &letter.Count)
		l.must(err, "the headers of a dead letter: %v", headers)
		letters = append(letters, letter)
	}
	return letters
}
