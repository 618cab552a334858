package node

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol/config"
)

func TestSQSDelaySecondsMovesWaitingMessagesOnlyInAFIFOQueue(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("q", `"DelaySeconds":"600"`, "ok ")
		d.create("q.fifo", `"FifoQueue":"true","DelaySeconds":"600"`, "ok ")
		for _, step := range []struct{ body, next string }{{"late", "0"}, {"now", "900"}, {"last", "0"}} {
			for _, queue := range []string{"q", "q.fifo"} {
				d.send(queue, step.body)
				d.set(queue, `"DelaySeconds":"`+step.next+`"`, "ok ")
			}
		}
		d.take("q.fifo", "late now last", lease.Accept)
		d.holds("q", 1)
		d.stop(d.node)
		d.node = d.start(0, "")
		d.take("q", "now", lease.Accept)
		for _, body := range []string{"late", "last"} {
			time.Sleep(280 * time.Second)
			d.holds("q", 0)
			time.Sleep(map[string]time.Duration{"late": 320, "last": 20}[body] * time.Second)
			d.take("q", body, lease.Accept)
		}
		time.Sleep(time.Second)
		d.set("q", `"DelaySeconds":"5"`, "ok ")
		if kept := d.node.metadata.Image().Config(config.Group, "q")[config.SQSEarlierDelays]; strings.Contains(kept, " ") {
			d.Errorf("elapsed delays are kept: %s", kept)
		}
	})
}

func TestSQSFIFOQueueHasSeveralPartitionsOnlyWithTheScopeOfAMessageGroup(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		grow := func() error {
			resp, err := kadm.NewClient(d.kafka).UpdatePartitions(d.deadline(), 2, "q.fifo")
			d.check(err)
			return resp.Error()
		}
		d.create("q.fifo", `"FifoQueue":"true"`, "ok ")
		if err := grow(); !errors.Is(err, kerr.PolicyViolation) {
			d.Errorf("adding a partition: %v", err)
		}
		d.set("q.fifo", `"DeduplicationScope":"messageGroup"`, "ok ")
		d.check(grow())

		d.check(groupadmin.CreateTopic(d.deadline(), d.kafka, "wide.fifo", 2, nil))
		d.create("wide.fifo", `"FifoQueue":"true"`, "must be messageGroup")
		d.create("wide.fifo", `"FifoQueue":"true","DeduplicationScope":"messageGroup"`, "ok ")
	})
}

func TestCreatingAFIFOQueueWarnsOfSeveralPartitions(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		for _, c := range []struct {
			spec  groupadmin.QueueSpec
			scope string
		}{
			{groupadmin.QueueSpec{Name: "a.fifo"}, "queue"},
			{groupadmin.QueueSpec{Name: "b.fifo", Topic: "b"}, "queue"},
			{groupadmin.QueueSpec{Name: "c.fifo", Partitions: 2}, "messageGroup"},
			{groupadmin.QueueSpec{Name: "d.fifo", Topic: "c.fifo"}, "messageGroup"},
		} {
			created, err := groupadmin.CreateQueue(d.deadline(), d.kafka, c.spec)
			d.check(err)
			warns := strings.Contains(strings.Join(created.Warnings, ""), "duplicates")
			if warns != (c.scope != "queue") {
				d.Errorf("%s: warnings %q", c.spec.Name, created.Warnings)
			}
			d.has(c.spec.Name, `"DeduplicationScope":"`+c.scope+`"`)
		}
	})
}

func TestHealthNamesAFIFOQueueWhoseOtherTopicHasGainedPartitions(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		wantReported := func(want bool) {
			d.Helper()
			time.Sleep(10 * time.Second)
			findings, err := clusteradmin.CheckHealth(d.deadline(), admin.Seeds{
				Addresses: []string{lagHost(0) + ":9092"}, Options: []kgo.Opt{kgo.Dialer(d.network.Dial)},
			})
			d.check(err)
			if want != slices.ContainsFunc(findings, func(f finding.Finding) bool {
				return f.Kind == finding.QueueNarrowed && strings.Contains(f.Message, "q.fifo")
			}) {
				d.Errorf("findings: %+v", findings)
			}
		}
		d.createWithCLI(groupadmin.QueueSpec{Name: "q.fifo", Topic: "other"})
		wantReported(false)
		resp, err := kadm.NewClient(d.kafka).UpdatePartitions(d.deadline(), 2, "other")
		d.check(errors.Join(err, resp.Error()))
		wantReported(true)
		d.set("q.fifo", `"DeduplicationScope":"messageGroup"`, "ok ")
		wantReported(false)
	})
}

func TestSQSRedrivePolicyStaysWhileItsLettersWait(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("dead", "", "ok ")
		d.create("other", "", "ok ")
		d.create("q", redriveTo("dead"), "ok ")
		d.expect("DeleteQueue", `"QueueUrl":"dead"`, "ok ")
		d.send("q", "a")
		d.take("q", "a", lease.Release)
		d.set("q", `"RedrivePolicy":""`, "would be lost")
		d.set("q", redriveTo("other"), "ok ")
		d.take("other", "a", lease.Accept)
		time.Sleep(time.Second)
		d.set("q", `"RedrivePolicy":""`, "ok ")
	})
}

func TestSQSFailingMessagesHoldUpNewOnesOnlyWithAFindingOfHealth(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		const failing = 26_000
		d.create("dead", "", "ok ")
		d.create("q", `"RedrivePolicy":"{'deadLetterTargetArn':'@dead','maxReceiveCount':1000}"`, "ok ")
		q := d.queue("q")
		send := func(body string, n int) {
			message := api.Outgoing{Key: []byte("one partition"), Value: []byte(body)}
			d.check(d.node.queues.Sender.Send(d.deadline(), q, slices.Repeat([]api.Outgoing{message}, n))[0].Err)
		}
		// arrives receives messages with a visibility timeout of 0 until the good one comes.
		arrives := func(most int) bool {
			for most > 0 {
				demand := lease.Demand{MaxRecords: 1000, MaxBytes: 1 << 20}
				got, err := d.node.queues.Receiver.Receive(d.deadline(), q, demand, 15*time.Second)
				d.check(err)
				for _, r := range got {
					if string(r.Value) == "good" {
						accept := []lease.Change{{Receipt: r.Receipt, Action: lease.Accept}}
						d.check(d.node.queues.Receiver.Change(d.deadline(), q, accept)[0])
						return true
					}
				}
				most -= max(len(got), 100)
			}
			return false
		}
		held := func() bool {
			return finding.Problems(d.findings(finding.QueueHeld)) > 0
		}
		for range failing / 1000 {
			send("bad", 1000)
		}
		send("good", 1)
		if arrives(3*failing) || !held() {
			d.Fatalf("with a delivery limit, health reports the hold: %t", held())
		}
		findings, err := groupadmin.ExplainQueue(d.deadline(), d.kafka, "q", groupadmin.QueueQuestion{})
		if d.check(err); !strings.Contains(findings[0].Advice, "maxReceiveCount") {
			d.Errorf("explain says %v", findings)
		}

		d.set("q", `"RedrivePolicy":""`, "ok ")
		if !arrives(failing) || held() {
			d.Fatalf("without a delivery limit the good message waits; health reports a hold: %t", held())
		}
		time.Sleep(time.Second)
		d.stop(d.node)
		d.node = d.start(0, "")
		send("good", 1)
		if !arrives(failing) {
			d.Fatal("after a restart the good message waits")
		}
		d.holds("q", failing)
	})
}
