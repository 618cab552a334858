package main

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheBacklogOfAQueueIsAsOldAsItsArrival(t *testing.T) {
	b := startBroker(t)
	for topic, at := range map[string]time.Time{"ahead": time.Now().AddDate(3, 0, 0), "behind": time.UnixMilli(1)} {
		b.says(t, "", "topic create "+topic+" -c ottla.retention=until-finished")
		b.produceRecord(t, &kgo.Record{Topic: topic, Timestamp: at})
	}
	b.says(t, "", "queue create behind --retention 2d")
	b.refuses(t, "queue create ahead --retention 1ms", "keeps older records")
}

func TestRetentionOfAQueue(t *testing.T) {
	b := startBroker(t)
	b.says(t, "x\n", "produce jobs")
	b.says(t, "", "consume jobs --group readers --count 1")
	b.says(t, "", "queue create jobs --retention until-finished", "1 consumer group (readers)")
	b.says(t, "", "queue describe jobs", "Topic jobs keeps 1 record on disk")
	b.says(t, "", "topic alter dlq.jobs --set max.message.bytes=1000")
	b.says(t, "", "queue create jobs --retention until-finished")
	b.says(t, "", "config list topic/dlq.jobs", "1064972") // the default max.message.bytes, and a letter's headers
	b.says(t, "", "topic create table --config cleanup.policy=compact")
	for line, want := range map[string]string{
		"config set topic/jobs retention.ms=1000":                             "would delete records",
		"config set topic/jobs retention.bytes=1000":                          "would delete records",
		"config set topic/__share_group_state ottla.retention=until-finished": "internal topic",
		"queue create table --retention until-finished":                       "needs cleanup.policy=delete",
		"queue create jobs --retention 0s":                                    "positive duration",
		"queue create jobs --retention 1ms":                                   "keeps older records",
	} {
		b.refuses(t, line, want)
	}
	b.refuses(t, "queue describe table", "no share group has this name")
	b.says(t, "", "queue create q.fifo --retention 1m", "can accept duplicates")
	b.says(t, "", "queue create jobs --retention 2d")
	b.says(t, "", "config list topic/jobs", "172800000")
}

func TestRetentionNeedsAlterConfigsOnTheTopic(t *testing.T) {
	owner := newQueueUser(startSecuredBroker(t), "owner", "read,alter-configs group/jobs", "create,read topic/jobs")
	owner.says("queue create jobs --no-dead-letters", "jobs")
	owner.isDenied("queue create jobs --retention until-finished")
	owner.allow("alter-configs topic/jobs")
	owner.says("queue create jobs --retention until-finished", "cannot tell whether topic jobs has consumer groups")
	owner.allow("create,write topic/dlq.jobs")
	line := "queue create jobs --retention until-finished --config errors.deadletterqueue.topic.name=dlq.jobs"
	out := owner.must(owner.as(owner.name, owner.password, line)...)
	if !strings.Contains(out, "alter-configs topic/dlq") {
		t.Errorf("the warning should name the missing ACL: %s", out)
	}
}
