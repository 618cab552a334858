package cluster

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/vfs"
	"ottla/protocol/sharestatus"
)

func TestShareGroupGetsTheRecordsThatReplaceLostOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		n := startBubbleNode(t, disk, smallShareTopics)
		n.topic(t, "t", 1)
		n.produce(t, "t", 0, 2)
		inMemory := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "ottla.durability", Value: new("memory")}},
		}}}
		if r := n.ask(t, inMemory, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]; r.ErrorCode != 0 {
			t.Fatal(*r.ErrorMessage)
		}
		g := rigShareGroup(t, n)
		g.resetTo(0)
		n.produce(t, "t", 0, 3)
		a := g.member("a")
		a.expect("0-4#1")
		a.mustAcknowledge(1, 4, kgo.AckAccept)

		g = &shareRig{t: t, n: startBubbleNode(t, disk.CrashClone(nil, 0), smallShareTopics), topic: g.topic}
		g.n.produce(t, "t", 0, 4) // past the old end of the log, before the group is loaded
		if s := g.status(sharestatus.Query{}); s.EndOffset != 6 {
			t.Fatalf("the power cut should have lost three records: %+v", s)
		}
		g.member("b").expect("0-0#1 2-5#1", waitingFor(time.Second))
	})
}

func TestARecordThatExpiresInTheDeadLetterTopicIsNotCopiedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		properties := maps.Clone(smallShareTopics)
		properties["errors.deadletterqueue.topic.name.prefix"] = "t"
		n := startBubbleNode(t, vfs.NewMem(), properties)
		n.topic(t, "t", 1, "errors.deadletterqueue.group.enable", "true")
		g := rigShareGroup(t, n,
			"ottla.share.ttl.ms=1000", "ottla.share.ttl.action=dead-letter", "errors.deadletterqueue.topic.name=t")
		g.resetTo(0)
		g.member("a").expect("")
		n.produce(t, "t", 0, 2)
		time.Sleep(10 * time.Second)
		if s := g.status(sharestatus.Query{}); s.StartOffset != 2 || s.EndOffset != 2 {
			t.Fatalf("the status is %+v", s)
		}
	})
}

func TestAnIdleSharePartitionIsUnloadedAndKeepsItsProgress(t *testing.T) {
	withShareRig(t, 2, nil, func(t *testing.T, g *shareRig) {
		a := g.member("a")
		a.expect("0-1#1")
		a.mustAcknowledge(0, 1, kgo.AckAccept)
		time.Sleep(7 * time.Minute)
		b := g.member("b")
		b.expect("", atMostRecords(0)) // opens a session and loads nothing
		b.expect("ack:UNKNOWN_TOPIC_OR_PARTITION", atMostRecords(0), acknowledging(0, 0, kgo.AckAccept))
		g.n.produce(t, "t", 0, 1)
		b.expect("2-2#1")
	})
}
