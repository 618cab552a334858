package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/lease"
	"ottla/protocol/config"
)

func (d directoryTest) deleteGroup(name string) {
	d.Helper()
	resp, err := kadm.NewClient(d.kafka).DeleteGroup(d.deadline(), name)
	d.check(err)
	d.check(resp.Err)
}

func (d directoryTest) groupConfigs(name string) map[string]string {
	d.Helper()
	d.check(d.node.host.CatchUp(d.deadline()))
	return d.node.metadata.Image().Config(config.Group, name)
}

func (d directoryTest) hasLetters(queue string, want int64) {
	d.Helper()
	q, err := groupadmin.DescribeQueue(d.deadline(), d.kafka, queue)
	if d.check(err); q.DeadLetters == nil || *q.DeadLetters != want {
		d.Errorf("%s does not have %d dead letters: %+v", queue, want, q)
	}
}

func TestAQueueThatIsCreatedAgainStartsAfresh(t *testing.T) {
	withDirectory(t, 3, func(d directoryTest) {
		d.network.SetLatency(time.Millisecond)
		for deleter, remove := range map[string]func(string){
			"cli":   func(name string) { d.check(groupadmin.DeleteQueue(d.deadline(), d.kafka, name)) },
			"sqs":   func(name string) { d.expect("DeleteQueue", `"QueueUrl":"`+name+`"`, "ok ") },
			"kafka": d.deleteGroup,
		} {
			for creator, create := range map[string]func(string){
				"cli": func(name string) { d.createWithCLI(groupadmin.QueueSpec{Name: name}) },
				"sqs": func(name string) { d.create(name, `"FifoQueue":"true"`, "ok ") },
			} {
				name := fmt.Sprintf("%s-%s.fifo", deleter, creator)
				once := map[string]string{"share.delivery.count.limit": "1"}
				d.createWithCLI(groupadmin.QueueSpec{Name: name, Configs: once})
				d.check(d.node.host.CatchUp(d.deadline()))
				d.send(name, "failed done waiting")
				d.take(name, "failed", lease.Release)
				d.take(name, "done", lease.Accept)
				time.Sleep(time.Second) // the letter is written
				d.hasLetters(name, 1)

				remove(name)
				create(name)
				configs := d.groupConfigs(name)
				if configs["share.delivery.count.limit"] == "1" || configs[config.QueueDeleted] != "" ||
					configs["ottla.share.ttl.enable"] != "true" {
					d.Errorf("%s has the configs %v", name, configs)
				}
				d.holds(name, 0)
				d.send(name, "done") // its deduplication id is forgotten
				d.take(name, "done", lease.Accept)
				d.holds(name, 0)
				d.createWithCLI(groupadmin.QueueSpec{Name: name, DeadLetterTopic: "dlq." + name})
				d.hasLetters(name, 0)
			}
		}
	})
}

func TestAQueueSkipsOnlyWhatItsPredecessorHad(t *testing.T) {
	withDirectory(t, 3, func(d directoryTest) {
		d.create("q", `"VisibilityTimeout":"7"`, "ok ")
		d.createWithCLI(groupadmin.QueueSpec{Name: "audit", Topic: "q"})
		d.check(d.node.host.CatchUp(d.deadline()))
		d.send("q", "a b c d e f")
		d.deleteGroup("q")
		d.expect("GetQueueUrl", `"QueueName":"q"`, "NonExistentQueue")
		d.send("audit", "between")
		d.create("q", "", "ok ")
		d.has("q", `"VisibilityTimeout":"30"`)
		d.holds("q", 1)
		d.holds("audit", 7)
		d.createWithCLI(groupadmin.QueueSpec{Name: "first", Topic: "q"})
		d.holds("first", 7)
	})
}

func TestADeletedQueueIsForgottenWithItsTopics(t *testing.T) {
	noTrash := func(c storageTestCluster) { c.properties["ottla.trash.ms"] = "0" }
	withPreparedDirectory(t, 1, noTrash, func(d directoryTest) {
		for _, name := range []string{"a", "b"} {
			d.createWithCLI(groupadmin.QueueSpec{Name: name, NoDeadLetters: true})
			d.check(groupadmin.DeleteQueue(d.deadline(), d.kafka, name))
			if configs := d.groupConfigs(name); len(configs) != 1 {
				d.Errorf("%s has left %v", name, configs)
			}
			_, err := kadm.NewClient(d.kafka).DeleteTopic(d.deadline(), name)
			d.check(err)
		}
		if configs := d.groupConfigs("a"); len(configs) > 0 {
			d.Errorf("a has left %v", configs)
		}
	})
}
