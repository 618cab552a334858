package node

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestSQSQueuesAreTheSameAtEveryNode(t *testing.T) {
	withDirectory(t, 3, func(d directoryTest) {
		d.network.SetLatency(time.Millisecond)
		var workers sync.WaitGroup
		for i := range 12 {
			workers.Go(func() {
				d.at(i%3).create("jobs", `"VisibilityTimeout":"1800"`, "ok ")
				d.at((i+1)%3).send("jobs", "a")
			})
		}
		workers.Wait()
		d.createWithCLI(groupadmin.QueueSpec{Name: "audit", Topic: "jobs"})
		d.set("jobs", `"VisibilityTimeout":"2"`, "ok ")
		for i := range d.nodes {
			d.at(i).has("jobs", `"VisibilityTimeout":"2"`)
			d.at(i).holds("audit", 12)
		}
		d.expect("DeleteQueue", `"QueueUrl":"jobs"`, "ok ")
		d.at(1).expect("GetQueueUrl", `"QueueName":"jobs"`, "NonExistentQueue")
		d.at(2).create("jobs", "", "ok ")
		d.holds("jobs", 0)
		d.holds("audit", 12)

		d.createWithCLI(groupadmin.QueueSpec{Name: "single", ReplicationFactor: 1})
		d.stop(d.nodes[2])
		d.has("single", "ServiceUnavailable")
		d.create("later", "", "ok ")
		d.holds("audit", 12)
		d.stop(d.nodes[1])
		time.Sleep(20 * time.Second)
		d.expect("GetQueueUrl", `"QueueName":"jobs"`, "ok ")
		d.expect("GetQueueUrl", `"QueueName":"unknown"`, "ServiceUnavailable", "quorum")
	})
}

func TestSQSReportsTheAgeAtWhichMessagesExpire(t *testing.T) {
	frequentChecks := func(c storageTestCluster) { c.properties["log.retention.check.interval.ms"] = "1000" }
	withPreparedDirectory(t, 1, frequentChecks, func(d directoryTest) {
		d.create("set", `"MessageRetentionPeriod":"120"`, "ok ")
		d.createWithCLI(groupadmin.QueueSpec{Name: "unset"})
		for queue, period := range map[string]string{"set": "120", "unset": "1209600"} {
			short := map[string]*string{"retention.ms": new("10000")}
			d.check(groupadmin.SetTopicConfigs(d.Context(), d.kafka, queue, short))
			d.send(queue, "a")
			d.has(queue, `"MessageRetentionPeriod":"`+period+`"`)
		}
		time.Sleep(100 * time.Second)
		d.holds("set", 1)
		time.Sleep(time.Minute)
		d.holds("set", 0)
		d.holds("unset", 1)
	})
}

func TestSQSMakesNoQueueOfAShareGroupThatMayHaveSkippedJobs(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		ctx := d.Context()
		d.check(groupadmin.CreateTopic(ctx, d.kafka, "jobs", 1, nil))
		d.check(d.kafka.ProduceSync(ctx, &kgo.Record{Topic: "jobs"}).FirstErr())
		d.check(groupadmin.StartQueue(ctx, d.kafka, "jobs", "jobs", "latest", config.Predecessor{}))
		d.create("jobs", "", "up to 1 record may never have been delivered")
		keep := map[string]*string{"share.auto.offset.reset": new("earliest")}
		d.check(groupadmin.SetGroupConfigs(ctx, d.kafka, "jobs", keep))
		d.create("jobs", "", "ok ")
	})
}

func TestSQSCreatesAndDeletesOnlyWhatIsItsOwn(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		ctx, adm := d.Context(), kadm.NewClient(d.kafka)
		d.check(groupadmin.CreateTopic(ctx, d.kafka, "old", 1, nil))
		d.check(d.kafka.ProduceSync(ctx, &kgo.Record{Topic: "old", Timestamp: time.Now().AddDate(0, 0, -5)}).FirstErr())
		d.create("old", `"MessageRetentionPeriod":"345600"`, "would expire at once")
		d.create("old", "", "ok ")
		d.holds("old", 1)
		d.set("old", `"MessageRetentionPeriod":"60"`, "ok ")
		d.wantTopicConfig("old", "retention.ms", "")
		d.set("old", `"MessageRetentionPeriod":"1209600"`, "ok ")
		d.check(groupadmin.SetTopicConfigs(ctx, d.kafka, "old", map[string]*string{"retention.bytes": new("1000")}))
		d.set("old", `"MessageRetentionPeriod":"600"`, "retention.bytes")
		d.expect("DeleteQueue", `"QueueUrl":"old"`, "ok ")
		d.wantTopicConfig("old", "retention.ms", "1256400000")

		d.check(groupadmin.CreateTopic(ctx, d.kafka, "half", 1, map[string]*string{"ottla.sqs.owned": new("true")}))
		d.check(d.kafka.ProduceSync(ctx, &kgo.Record{Topic: "half"}).FirstErr())
		d.create("half", "", "ok ")
		d.holds("half", 1)
		_, err := adm.DeleteGroup(ctx, "half")
		d.check(err)
		d.create("half", "", "ok ")
		d.check(d.node.queues.Receiver.Purge(d.deadline(), d.queue("half")))
		d.send("half", "a")
		late := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "half", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "half", Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)},
		}}
		late.UnknownTags.Set(protocol.KeepShareOffsetsTag, nil)
		if resp, err := late.RequestWith(ctx, d.kafka); err != nil || resp.ErrorCode != 0 {
			d.Errorf("a slow creator's request: %+v, %v", resp, err)
		}
		d.holds("half", 1)
		d.expect("DeleteQueue", `"QueueUrl":"half"`, "ok ")
		d.wantTopicConfig("half", "ottla.sqs.owned", "")
		d.expect("DeleteQueue", `"QueueUrl":"half"`, "NonExistentQueue")

		d.check(adm.CommitAllOffsets(ctx, "classic", kadm.OffsetsList{{Topic: "old"}}.Offsets()))
		d.create("a_fifo", "", "ok ")
		d.create("a.fifo", `"FifoQueue":"true"`, "collides")
		d.create("b", `"FifoQueue":"true"`, "must end with .fifo")
		for name, want := range map[string]string{
			"classic": "type classic", "__consumer_offsets": "reserved", "b.fifo": "FifoQueue", "a b": "1 to 80",
			strings.Repeat("x", 81): "1 to 80",
		} {
			d.create(name, "", want)
		}
		d.expect("ListQueues", "", `{"QueueUrls":["a_fifo"]}`)
	})
}

func TestSQSAttributesAreTheQueuesConfigs(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("q", `"VisibilityTimeout":"0","SqsManagedSseEnabled":"false","KmsMasterKeyId":""`, "ok ")
		d.has("q", `"VisibilityTimeout":"0"`, `"MessageRetentionPeriod":"1209600"`, `"MaximumMessageSize":"1048576"`)
		d.create("q", `"DelaySeconds":"1"`, "different value for attribute DelaySeconds")
		d.createWithCLI(groupadmin.QueueSpec{Name: "q", Configs: map[string]string{"share.record.lock.duration.ms": "15000"}})
		d.create("q", `"VisibilityTimeout":"15","DelaySeconds":"0"`, "ok ")
		for _, c := range [][2]string{
			{`"VisibilityTimeout":"43200"`, "ok "}, {`"VisibilityTimeout":"43201"`, "InvalidAttributeValue"},
			{`"QueueArn":"x"`, "InvalidAttributeName"}, {`"FifoQueue":"true"`, "InvalidAttributeName"},
			{`"SqsManagedSseEnabled":"true"`, "disk encryption"}, {`"KmsMasterKeyId":"k"`, "disk encryption"},
			{`"Policy":"{'Statement':[{'Effect':'Allow'},{'Effect':'Deny'}]}"`, "ACLs"},
			{`"Policy":"{'Statement':{'Effect':'Allow'}}"`, "ok "}, {`"MessageRetentionPeriod":"60"`, "ok "},
			{`"Policy":"{'Id':'` + strings.Repeat("a", 1<<15) + `'}"`, "InvalidAttributeValue"},
			{redriveTo("none"), "does not exist"}, {`"RedrivePolicy":"{}"`, "mandatory attribute"},
		} {
			d.set("q", c[0], c[1])
		}
		d.expect("AddPermission", "", "ACLs")
		d.send("q", "a")
		d.take("q", strings.Repeat("a ", 12), lease.Release)
		time.Sleep(time.Minute)
		d.holds("q", 0)

		d.expect("TagQueue", `"QueueUrl":"q","Tags":{"a":"1","b":""}`, "ok ")
		d.expect("UntagQueue", `"QueueUrl":"q","TagKeys":["a"]`, "ok ")
		d.expect("ListQueueTags", `"QueueUrl":"q"`, `{"Tags":{"b":""}}`)

		d.create("wide.fifo", `"FifoQueue":"true","DeduplicationScope":"messageGroup"`, "ok ")
		d.set("wide.fifo", `"DeduplicationScope":"queue"`, "several partitions")
		d.createWithCLI(groupadmin.QueueSpec{Name: "cli.fifo"})
		d.has("cli.fifo", `"FifoQueue":"true"`, `"DeduplicationScope":"queue"`, `'@dlq.cli.fifo','maxReceiveCount':5`)
		d.expect("ListQueues", `"MaxResults":2`, `{"QueueUrls":["cli.fifo","q"],"NextToken":"L3E="}`)
		d.expect("ListQueues", `"MaxResults":1,"NextToken":"L3E="`, `{"QueueUrls":["wide.fifo"]}`)
		d.expect("ListQueues", `"QueueNamePrefix":"x"`, "ok {}")

		d.check(groupadmin.SetGroupConfigs(d.deadline(), d.kafka, "cli.fifo",
			map[string]*string{"ottla.share.delay.enable": nil})) // as in a queue of release 1.0
		enable := func() error {
			return d.node.queues.Directory.EnableDelays(d.deadline(), d.caller(""), d.queue("cli.fifo"))
		}
		if err := enable(); err != nil || !d.queue("cli.fifo").DelayHeaders {
			d.Errorf("delays are still off: %v", err)
		}
		d.createWithCLI(groupadmin.QueueSpec{Name: "cli.fifo",
			Configs: map[string]string{"ottla.share.delay.enable": "false"}})
		d.wantCause(enable(), "ottla queue create cli.fifo --delay")
	})
}

func TestSQSSendersAndConsumersSeeOnlyTheirQueues(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("secret", "", "ok ")
		d.create("q", redriveTo("secret"), "ok ")
		d.createWithCLI(groupadmin.QueueSpec{Name: "audit", Topic: "q"})
		d.grant(kadm.NewACLs().Allow("User:sender").Topics("q"), kadm.OpWrite)
		d.grant(kadm.NewACLs().Allow("User:worker").Topics("q").Groups("q"), kadm.OpRead)
		d.send("q", "a")
		for _, u := range []directoryTest{d.as("sender"), d.as("worker")} {
			u.create("q", `"VisibilityTimeout":"30",`+redriveTo("secret"), "ok ")
			u.expect("ListQueues", "", `["q"]`)
			if all := u.has("q", `"ApproximateNumberOfMessages":"1"`); strings.Contains(all, "secret") {
				d.Errorf("%s sees %s", u.user, all)
			}
			u.expect("GetQueueAttributes", `"QueueUrl":"audit","AttributeNames":["ApproximateNumberOfMessages"]`,
				"AccessDenied")
			u.set("q", `"DelaySeconds":"1"`, "AccessDenied")
			u.expect("DeleteQueue", `"QueueUrl":"q"`, "AccessDenied")
			u.expect("ListQueueTags", `"QueueUrl":"q"`, "AccessDenied")
			u.create("secret", "", "Describe on group secret")
			u.create("absent", "", "Describe on group absent")
		}
		owner := d.as("owner")
		d.grant(kadm.NewACLs().Allow("User:owner").Groups("own"), kadm.OpRead, kadm.OpAlterConfigs, kadm.OpDelete)
		d.grant(kadm.NewACLs().Allow("User:owner").Topics("own", "secret").Groups("secret"), kadm.OpRead)
		owner.create("own", "", "ottla acl allow owner ")
		d.grant(kadm.NewACLs().Allow("User:owner").Topics("own"), kadm.OpCreate, kadm.OpDelete)
		owner.create("own", "", "ok ")
		owner.set("own", redriveTo("secret"), "Write on topic secret")
		owner.expect("DeleteQueue", `"QueueUrl":"own"`, "ok ")
	})
}

func TestSQSRedrivePoliciesLoseNoMessage(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("c", `"RedriveAllowPolicy":"{'redrivePermission':'byQueue','sourceQueueArns':['@b']}"`, "ok ")
		d.create("a", redriveTo("c"), "RedriveAllowPolicy")
		d.create("b", redriveTo("c"), "ok ")
		d.create("a", redriveTo("b"), "ok ")
		d.set("c", redriveTo("a"), "ok ")
		d.createWithCLI(groupadmin.QueueSpec{Name: "a"})
		d.expect("ListDeadLetterSourceQueues", `"QueueUrl":"b"`, `{"queueUrls":["a"]}`)
		largest := strings.Repeat("x", api.MaxMessageBytes)
		d.send("a", largest)
		for _, queue := range []string{"a", "b", "c", "a", "b"} {
			d.take(queue, largest, lease.Release)
		}
		d.expect("DeleteQueue", `"QueueUrl":"a"`, "ok ")
		d.take("c", largest, lease.Release)
		d.create("a", "", "ok ")
		d.take("a", largest, lease.Accept)
	})
}

func TestSQSDeleteQueueKeepsATopicThatAnyGroupReads(t *testing.T) {
	withDirectory(t, 3, func(d directoryTest) {
		ctx, adm := d.Context(), kadm.NewClient(d.kafka)
		for _, name := range []string{"committed", "shared", "redriven"} {
			d.create(name, "", "ok ")
			d.send(name, "a")
		}
		d.check(adm.CommitAllOffsets(ctx, "classic", kadm.OffsetsList{{Topic: "committed"}}.Offsets()))
		d.check(groupadmin.StartQueue(ctx, d.kafka, "plain", "shared", "earliest", config.Predecessor{}))
		d.check(groupadmin.StartQueue(ctx, d.kafka, "ottla.redrive.other", "redriven", "earliest", config.Predecessor{}))
		for i := range d.nodes {
			for name, owned := range map[string]string{"committed": "true", "shared": "true", "redriven": ""} {
				d.at(i).expect("DeleteQueue", `"QueueUrl":"`+name+`"`, "ok ")
				d.wantTopicConfig(name, "ottla.sqs.owned", owned)
				d.create(name, "", "ok ")
				d.holds(name, 0)
			}
		}
	})
}

func TestSQSCreateQueueInheritsNothingFromAHalfDeletedQueue(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("q", `"MessageRetentionPeriod":"60","DelaySeconds":"9"`, "ok ")
		_, err := kadm.NewClient(d.kafka).DeleteTopic(d.Context(), "q")
		d.check(err)
		d.create("q", `"VisibilityTimeout":"7"`, "ok ")
		d.has("q", `"MessageRetentionPeriod":"1209600"`, `"DelaySeconds":"0"`, `"VisibilityTimeout":"7"`)
		d.send("q", "a")
		d.take("q", strings.Repeat("a ", 6), lease.Release)
	})
}

func TestSQSDeadLetterQueueGetsTheLettersWrittenWhileItWasDeleted(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("dead", "", "ok ")
		d.create("jobs", redriveTo("dead"), "ok ")
		d.check(groupadmin.StartQueue(d.Context(), d.kafka, "audit", "dead", "earliest", config.Predecessor{}))
		d.expect("DeleteQueue", `"QueueUrl":"dead"`, "ok ")
		d.send("jobs", "a")
		d.take("jobs", "a", lease.Release)
		time.Sleep(time.Second) // the letter is written
		d.set("jobs", `"RedrivePolicy":""`, "ok ")
		d.create("dead", "", "ok ")
		d.take("dead", "a", lease.Accept)
	})
}

func TestSQSGivesUpABacklogOnlyForAUserWhoMayReadOrDeleteIt(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.createWithCLI(groupadmin.QueueSpec{Name: "q"})
		d.send("q", "a")
		d.grant(kadm.NewACLs().Allow("User:ops").Groups("q"), kadm.OpAll)
		d.grant(kadm.NewACLs().Allow("User:ops").Topics("q"), kadm.OpDescribe)
		ops := d.as("ops")
		ops.set("q", `"VisibilityTimeout":"40"`, "ok ")
		ops.set("q", `"MessageRetentionPeriod":"60"`, "Read or Delete on topic q")
		ops.expect("DeleteQueue", `"QueueUrl":"q"`, "AccessDenied", "Read or Delete on topic q")
		d.holds("q", 1)
		d.grant(kadm.NewACLs().Allow("User:ops").Topics("q"), kadm.OpDelete)
		ops.expect("DeleteQueue", `"QueueUrl":"q"`, "ok ")
	})
}

func TestSQSMessagesExpireOnlyIfAClientHasAskedForThat(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("default", "", "ok ")
		d.create("chosen", `"MessageRetentionPeriod":"345600"`, "ok ")
		d.create("default", `"MessageRetentionPeriod":"345600"`, "ok ")
		d.create("default", `"MessageRetentionPeriod":"600"`, "different value for attribute MessageRetentionPeriod")
		d.expect("SetQueueAttributes", `"QueueUrl":"default","Attributes":{"MessageRetentionPeriod":"1209600"}`, "ok ")
		d.create("longest", `"MessageRetentionPeriod":"1209600"`, "ok ")
		for queue, want := range map[string]string{"default": "", "chosen": "345600000", "longest": "1209600000"} {
			set, _, err := groupadmin.GroupConfigs(d.Context(), d.kafka, queue)
			d.check(err)
			if got := set["ottla.share.ttl.ms"]; got != want {
				d.Errorf("queue %s has the TTL %q, want %q", queue, got, want)
			}
		}
	})
}

func TestSQSAPeriodThatIsWrittenBackKeepsTheDeadLetters(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.createWithCLI(groupadmin.QueueSpec{Name: "q", Configs: map[string]string{"ottla.share.ttl.ms": "60000"}})
		for _, c := range []struct{ period, action string }{{"60", ""}, {"61", "drop"}} {
			d.expect("SetQueueAttributes", `"QueueUrl":"q","Attributes":{"MessageRetentionPeriod":"`+c.period+`"}`, "ok ")
			set, _, err := groupadmin.GroupConfigs(d.Context(), d.kafka, "q")
			d.check(err)
			if got := set["ottla.share.ttl.action"]; got != c.action {
				d.Errorf("after a period of %s, the TTL's action is %q, want %q", c.period, got, c.action)
			}
		}
	})
}
