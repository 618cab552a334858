package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/private"
	"ottla/log/vfs"
)

func withFrequentRetention(properties map[string]string) map[string]string {
	properties = maps.Clone(properties)
	properties["log.retention.check.interval.ms"] = "1000"
	return properties
}

func TestRetentionWaitsForTheUnfinishedJobsOfEveryQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, properties := vfs.NewMem(), withFrequentRetention(smallShareTopics)
		n := startBubbleNode(t, disk, properties)
		n.topic(t, "t", 1, "retention.ms", "10000")
		n.topic(t, "plain", 1, "retention.ms", "10000")
		n.createQueue(t, groupadmin.QueueSpec{Name: "a", Topic: "t"})
		n.createQueue(t, groupadmin.QueueSpec{Name: "b", Topic: "t"})
		n.produce(t, "plain", 0, 2)
		n.produce(t, "t", 0, 2)
		n.expectKeptFrom(t, 0)
		n.produce(t, "t", 0, 3)
		n.finishJobs(t, "a", 5, kgo.AckAccept)
		n.finishJobs(t, "b", 2, kgo.AckReject)

		n = startBubbleNode(t, disk.CrashClone(nil, 0), properties)
		n.expectKeptFrom(t, 2)
		n.expectExplained(t, "a", "keeps 3 records on disk because queue b has not finished")
		starts, err := n.admin(t).ListStartOffsets(t.Context(), "plain")
		same(t, "listing offsets", err, nil)
		same(t, "the start of a topic without a queue", starts["plain"][0].Offset, int64(2))

		same(t, "deleting the queue", groupadmin.DeleteQueue(t.Context(), n.client(t), "b"), nil)
		n.expectKeptFrom(t, 5)
	})
}

func TestOnlyDueJobsThatNobodyTakesAreReportedAsKeepingRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), withFrequentRetention(smallShareTopics))
		n.topic(t, "t", 1, "retention.ms", "10000")
		n.createQueue(t, groupadmin.QueueSpec{Name: "t"})
		reported := func() bool {
			call := admin.TaggedCall[finding.Answer]{Tag: private.FindingsTag, Timeout: time.Minute}
			answer, err := call.Send(t.Context(), n.client(t), struct{}{})
			same(t, "asking for findings", err, nil)
			return slices.ContainsFunc(answer.Findings, func(f finding.Raised) bool {
				return f.Kind == finding.QueueKeepsRecords
			})
		}
		delayed := &kgo.Record{Topic: "t", Headers: []kgo.RecordHeader{{Key: "ottla.delay.ms", Value: []byte("600000")}}}
		same(t, "producing", n.client(t).ProduceSync(t.Context(), delayed).FirstErr(), nil)
		n.expectKeptFrom(t, 0)
		n.produce(t, "t", 0, 1) // it is due, but not the reason why records are kept
		same(t, "a notice before the job is due", reported(), false)
		time.Sleep(10 * time.Minute)
		same(t, "a notice when it is due", reported(), true)
		n.finishJobs(t, "t", 2, kgo.AckAccept)
		n.expectKeptFrom(t, 2)
		same(t, "a notice when it is finished", reported(), false)
	})
}

func TestFinishedJobsStayForTheirRetentionAndASizeLimitDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), withFrequentRetention(smallShareTopics))
		n.topic(t, "t", 1, "retention.ms", "60000")
		n.createQueue(t, groupadmin.QueueSpec{Name: "t"})
		n.produce(t, "t", 0, 2)
		n.finishJobs(t, "t", 2, kgo.AckAccept)
		n.expectKeptFrom(t, 0)
		n.expectKeptFrom(t, 2)

		n.produce(t, "t", 0, 3)
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "t", "retention.bytes", "0")
		n.expectKeptFrom(t, 5)
	})
}

func TestEveryReplicaKeepsUnfinishedJobsAndThenDeletesThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for i := range 3 {
			var join []string
			if i > 0 {
				join = []string{c.address(0)}
			}
			config := c.withSmallInternalTopics(i, join...)
			config.Properties = withFrequentRetention(config.Properties)
			c.start(i, config)
		}
		n := c.nodes[0]
		n.createQueue(t, groupadmin.QueueSpec{Name: "t"})
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "5000")
		n.produce(t, "t", 0, 2)
		n.expectKeptFrom(t, 0)
		n.expectEmptyReplicas(t, 0)
		n.finishJobs(t, "t", 2, kgo.AckAccept)
		n.expectKeptFrom(t, 2)
		n.expectEmptyReplicas(t, 3)
	})
}

func TestDelayAndTTLCountFromArrivalWhateverTheProducersClock(t *testing.T) {
	configs := []string{"ottla.share.delay.enable=true", "ottla.share.ttl.enable=true"}
	for _, skew := range []time.Duration{-20 * 365 * 24 * time.Hour, -2 * time.Hour, -10 * time.Second, 30 * time.Minute} {
		t.Run(fmt.Sprint(skew), func(t *testing.T) {
			testFeature(t, kgo.GzipCompression(), configs, func(q *featureQueue) {
				produce := func(name, header string, d time.Duration) time.Time {
					err := q.node.client(q.t).ProduceSync(q.t.Context(), &kgo.Record{
						Topic: "q", Value: []byte(name), Timestamp: time.Now().Add(skew),
						Headers: []kgo.RecordHeader{{Key: header, Value: fmt.Append(nil, d.Milliseconds())}},
					}).FirstErr()
					same(q.t, "producing", err, nil)
					return time.Now().Add(d)
				}
				q.expect(aWhile, "")
				var due []time.Time
				for i := range 3 { // their spans of arrival times are merged before they are due
					due = append(due, produce(fmt.Sprint("job", i), "ottla.delay.ms", time.Hour))
					time.Sleep(20 * time.Second)
				}
				produce("fresh", "ottla.ttl.ms", 8*time.Second)
				q.expect(aWhile, "fresh")
				produce("stale", "ottla.ttl.ms", time.Second)
				time.Sleep(57 * time.Minute)
				if skew < 0 { // of a fast clock's record, a new leader only knows that it had arrived by its timestamp
					q.restart()
				}
				for i, d := range q.expect(consumption{duration: 4 * time.Minute}, "job0 job1 job2") {
					q.onTime(d, due[i].Add(-10*time.Millisecond))
				}
				q.expectDeadLetters("stale")
			})
		})
	}
}

// takeReady accepts what the queue t has ready, and returns the values.
func (n *node) takeReady(t *testing.T) string {
	t.Helper()
	cl := n.client(t)
	defer cl.Close()
	w := groupadmin.JoinQueue(t.Context(), cl, "t", "t")
	var values []string
	for range 20 {
		job, _ := w.Take(t.Context()) // it fails until the queue has loaded
		if job == nil {
			time.Sleep(100 * time.Millisecond)
			continue
		}
		values = append(values, string(job.Record.Value))
		same(t, "accepting", w.Acknowledge(t.Context(), job, kgo.AckAccept), nil)
	}
	same(t, "leaving", w.Leave(t.Context()), nil)
	return strings.Join(values, " ")
}

func TestASlowClockShortensNoDelayOrTTLInTieredStorage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareTopicRestoreRig(t, 1, "log.retention.check.interval.ms", "1000", "log.diskless.enable", "false")
		r.startVoters()
		n := r.all
		configs := map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1000")}
		_, err := n.admin(t).CreateTopic(t.Context(), 1, 1, configs, "t")
		r.check(err)
		cl := n.client(t)
		for _, skew := range []time.Duration{-2 * time.Hour, 0} { // the object's newest record has the right time
			for name, header := range map[string]string{"delayed": "ottla.delay.ms", "fresh": "ottla.ttl.ms"} {
				r.check(cl.ProduceSync(t.Context(), &kgo.Record{
					Topic: "t", Value: []byte(name), Timestamp: time.Now().Add(skew),
					Headers: []kgo.RecordHeader{{Key: header, Value: []byte("300000")}},
				}).FirstErr())
			}
		}
		time.Sleep(time.Minute)
		local, err := n.admin(t).ListLocalLogStartOffsets(t.Context(), "t")
		r.check(err)
		same(t, "the local start offset", local["t"][0].Offset, int64(4))

		n.createQueue(t, groupadmin.QueueSpec{Name: "t"})
		same(t, "the jobs after a minute", n.takeReady(t), "fresh fresh")
		time.Sleep(4 * time.Minute)
		same(t, "the jobs after five minutes", n.takeReady(t), "delayed delayed")
	})
}

func TestAConsumerThatBringsADeletedQueueBackGetsOnlyNewJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), smallShareTopics)
		n.createQueue(t, groupadmin.QueueSpec{Name: "t"})
		n.produce(t, "t", 0, 3)
		same(t, "the first queue's jobs", n.takeReady(t), "0 1 2")
		deleted, err := n.admin(t).DeleteGroup(t.Context(), "t")
		same(t, "deleting the group", cmp.Or(err, deleted.Err), nil)
		n.produce(t, "t", 0, 1)
		same(t, "the second queue's jobs", n.takeReady(t), "0")
	})
}
