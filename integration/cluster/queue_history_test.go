package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/txnclient"
	"ottla/internal/admin/groupadmin"
	"ottla/log/vfs"
	"ottla/protocol/queueheader"
)

var queueSeeds = flag.Uint64("queue-seeds", 8, "how many seeds TestQueueHistories plays")

// daySlow is the error of a clock that is more than a day behind.
const daySlow = -25 * time.Hour

var historyQueues = []string{"mail", "billing"}

// historyJob is what the test knows of a record. The maps are by queue.
type historyJob struct {
	aborted      bool
	due, expires time.Time // zero without a delay or TTL
	rejections   map[string]int
	accepted     map[string]bool
}

// queueHistory has two queues with default settings on one topic, whose retention is shorter than their backlogs last.
type queueHistory struct {
	t    *testing.T
	dice *rand.Rand
	disk *vfs.Mem
	node *node
	jobs map[string]*historyJob
	// hasGroup says that a consumer group reads the topic too.
	hasGroup bool
	redriven int // deliveries of redriven records
}

func TestQueueHistories(t *testing.T) {
	redriven := 0
	for seed := range *queueSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &queueHistory{t: t, dice: rand.New(rand.NewPCG(seed, 0)), disk: vfs.NewMem(), hasGroup: seed%4 == 3}
				h.jobs = map[string]*historyJob{}
				h.play()
				redriven += h.redriven
			})
		})
	}
	if redriven == 0 {
		t.Error("no history has delivered a redriven record")
	}
}

func (h *queueHistory) start() {
	h.node = startBubbleNode(h.t, h.disk, map[string]string{
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
		"share.coordinator.state.topic.num.partitions": "1", "log.retention.check.interval.ms": "10000",
	})
}

func (h *queueHistory) play() {
	h.start()
	h.node.topic(h.t, "t", 2, "retention.ms", "60000")
	for _, queue := range historyQueues {
		h.node.createQueue(h.t, groupadmin.QueueSpec{Name: queue, Topic: "t"})
	}
	h.produce()
	h.readAsGroup()
	for range 40 {
		queue := historyQueues[h.dice.IntN(2)]
		switch h.dice.IntN(10) {
		case 0, 1, 2:
			h.produce()
		case 3, 4, 5:
			h.work(queue, true)
		case 6:
			h.redrive(queue)
			h.replay()
			h.readAsGroup()
		case 7:
			h.disk = h.disk.CrashClone(nil, 0)
			closeNode(h.t, h.node.Node)
			h.start()
		default:
			time.Sleep(time.Duration(h.dice.IntN(150)) * time.Second)
		}
	}
	time.Sleep(11 * time.Minute) // the longest delay, and the fast clock
	for _, queue := range historyQueues {
		h.work(queue, false)
		h.checkEnded(queue)
	}
	time.Sleep(2 * time.Minute)
	h.checkAllDeleted()
}

func (h *queueHistory) produce() {
	skews := []time.Duration{
		0, 0, -30 * time.Second, -2 * time.Hour, daySlow, -20 * 365 * 24 * time.Hour, 5 * time.Minute,
	}
	skew, inTransaction := skews[h.dice.IntN(len(skews))], h.dice.IntN(2) == 0
	commits := !inTransaction || h.dice.IntN(2) == 0
	opts := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if skew == daySlow {
		h.produceInDoubt()
	}
	if inTransaction {
		opts = append(opts, kgo.TransactionalID("producer"))
	}
	cl := h.node.client(h.t, opts...)
	defer cl.Close()
	if inTransaction {
		same(h.t, "beginning a transaction", cl.BeginTransaction(), nil)
	}
	for range 1 + h.dice.IntN(5) {
		name := fmt.Sprint("job", len(h.jobs))
		job := &historyJob{aborted: !commits, rejections: map[string]int{}, accepted: map[string]bool{}}
		r := &kgo.Record{Topic: "t", Partition: h.dice.Int32N(2), Value: []byte(name), Timestamp: time.Now().Add(skew)}
		wait := time.Duration(1+h.dice.IntN(300)) * time.Second
		switch ms := fmt.Append(nil, wait.Milliseconds()); h.dice.IntN(3) {
		case 0:
			r.Headers, job.due = []kgo.RecordHeader{{Key: queueheader.Delay, Value: ms}}, time.Now().Add(wait)
		case 1:
			r.Headers, job.expires = []kgo.RecordHeader{{Key: queueheader.TTL, Value: ms}}, time.Now().Add(wait)
		}
		h.jobs[name] = job
		same(h.t, "producing", cl.ProduceSync(h.t.Context(), r).FirstErr(), nil)
	}
	if inTransaction {
		same(h.t, "ending the transaction", txnclient.End(h.t.Context(), cl, kgo.TransactionEndTry(commits)), nil)
	}
}

// produceInDoubt sends a job that would run a day early if its timestamp counted.
func (h *queueHistory) produceInDoubt() {
	cl := h.node.client(h.t)
	defer cl.Close()
	delay := kgo.RecordHeader{Key: queueheader.Delay, Value: fmt.Append(nil, (time.Minute - daySlow).Milliseconds())}
	r := &kgo.Record{Topic: "t", Timestamp: time.Now().Add(daySlow), Headers: []kgo.RecordHeader{delay}}
	if err := cl.ProduceSync(h.t.Context(), r).FirstErr(); !errors.Is(err, kerr.InvalidRecord) {
		h.t.Fatalf("a job with two possible due times got %v", err)
	}
}

func redrivenFor(r *kgo.Record) string {
	for _, header := range r.Headers {
		if header.Key == queueheader.RedriveGroup {
			return string(header.Value)
		}
	}
	return ""
}

// work takes the jobs that are ready.
func (h *queueHistory) work(queue string, mayReject bool) {
	cl := h.node.client(h.t)
	defer cl.Close()
	w := groupadmin.JoinQueue(h.t.Context(), cl, queue, "t")
	for idleSince := time.Now(); time.Since(idleSince) < 5*time.Second; {
		taken, err := w.Take(h.t.Context())
		if taken == nil {
			if err != nil {
				h.t.Logf("queue %s: %v", queue, err)
			}
			time.Sleep(200 * time.Millisecond)
			continue
		}
		name := string(taken.Record.Value)
		job, target := h.jobs[name], redrivenFor(taken.Record)
		switch {
		case job.aborted:
			h.t.Errorf("%s got the aborted %s", queue, name)
		case time.Now().Before(job.due.Truncate(time.Millisecond)):
			h.t.Errorf("%s got %s %v early", queue, name, time.Until(job.due))
		case job.accepted[queue]:
			h.t.Errorf("%s got %s again", queue, name)
		case target != "" && target != queue:
			h.t.Errorf("%s got %s, which was redriven for %s", queue, name, target)
		}
		if target != "" {
			h.redriven++
		}
		status := kgo.AckAccept
		if mayReject && h.dice.IntN(3) == 0 {
			status = kgo.AckReject
			job.rejections[queue]++
		}
		job.accepted[queue] = status == kgo.AckAccept
		same(h.t, "acknowledging", w.Acknowledge(h.t.Context(), taken, status), nil)
		idleSince = time.Now()
	}
	same(h.t, "leaving", w.Leave(h.t.Context()), nil)
}

// redrive runs one or two redrives at once.
func (h *queueHistory) redrive(queue string) {
	var all sync.WaitGroup
	for range 1 + h.dice.IntN(2) {
		cl := h.node.client(h.t)
		all.Go(func() {
			defer cl.Close()
			_, err := groupadmin.Redrive(h.t.Context(), cl, queue, groupadmin.RedriveOptions{})
			if err != nil {
				h.t.Errorf("redrive of %s: %v", queue, err)
			}
		})
	}
	all.Wait()
}

// readFor returns the records that arrive within some seconds.
func (h *queueHistory) readFor(cl *kgo.Client) (records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(h.t.Context(), 8*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		records = append(records, cl.PollFetches(ctx).Records()...)
	}
	return records
}

// replay reads the topic from its start, without a group.
func (h *queueHistory) replay() {
	cl := h.node.client(h.t, kgo.ConsumeTopics("t"))
	defer cl.Close()
	seen := map[string]bool{}
	for _, r := range h.readFor(cl) {
		name := string(r.Value)
		if seen[name] || h.jobs[name] == nil || redrivenFor(r) != "" {
			h.t.Errorf("a consumer got %q at offset %d, which no producer has written there", name, r.Offset)
		}
		seen[name] = true
	}
}

func (h *queueHistory) readAsGroup() {
	if !h.hasGroup {
		return
	}
	cl := h.node.client(h.t, kgo.ConsumerGroup("audit"), kgo.ConsumeTopics("t"))
	defer cl.Close()
	for _, r := range h.readFor(cl) {
		if redrivenFor(r) != "" {
			h.t.Errorf("the consumer group got the redriven %s", r.Value)
		}
	}
	same(h.t, "committing", cl.CommitUncommittedOffsets(h.t.Context()), nil)
}

// checkEnded demands that each committed job is accepted or dead, and that each letter has a reason.
func (h *queueHistory) checkEnded(queue string) {
	cl := h.node.client(h.t, kgo.ConsumeTopics("dlq."+queue))
	defer cl.Close()
	letters := map[string][]time.Time{}
	for _, r := range h.readFor(cl) {
		letters[string(r.Value)] = append(letters[string(r.Value)], r.Timestamp)
	}
	for name, job := range h.jobs {
		dead := letters[name]
		isEarly := func(at time.Time) bool { return job.expires.IsZero() || at.Before(job.expires.Add(-time.Second)) }
		switch {
		case job.aborted && len(dead) > 0:
			h.t.Errorf("the aborted %s is a dead letter of %s", name, queue)
		case !job.aborted && !job.accepted[queue] && len(dead) == 0:
			h.t.Errorf("%s is neither finished nor dead in %s", name, queue)
		case len(dead) > job.rejections[queue] && slices.ContainsFunc(dead, isEarly):
			h.t.Errorf("%s is dead in %s at %v, after %d rejections, and expires at %v",
				name, queue, dead, job.rejections[queue], job.expires)
		}
	}
}

// checkAllDeleted demands that retention has not waited for ever.
func (h *queueHistory) checkAllDeleted() {
	cl := h.node.client(h.t, kgo.ConsumeTopics("t"))
	defer cl.Close()
	if left := h.readFor(cl); len(left) > 0 {
		h.t.Errorf("%d records have outlasted their retention, such as %s", len(left), left[0].Value)
	}
}
