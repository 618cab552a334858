package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/groupadmin"
	"ottla/log/vfs"
)

func (n *node) deleteQueueTopic(t *testing.T, topic string) {
	t.Helper()
	if _, err := n.admin(t).DeleteTopic(t.Context(), topic); err != nil {
		t.Fatal(err)
	}
}

func TestAQueueTakesUpATopicThatIsCreatedAgainWithoutAClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		n := startBubbleNode(t, disk, smallShareTopics)
		n.createQueue(t, groupadmin.QueueSpec{Name: "q"}, "ottla.share.ttl.ms=1", "share.auto.offset.reset=latest")
		n.expire(t, 3)
		n.deleteQueueTopic(t, "q")
		time.Sleep(time.Second)

		n = startBubbleNode(t, disk.CrashClone(nil, 0), smallShareTopics)
		time.Sleep(time.Second)
		n.topic(t, "q", 1)
		n.expire(t, 2)
		n.expectEndOffset(t, "dlq.q", 5)
	})
}

func TestARedriveStartsAgainInADeadLetterTopicThatIsCreatedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), smallShareTopics)
		n.topic(t, "again", 1)
		for _, letters := range []int{2, 3} {
			n.createQueue(t, groupadmin.QueueSpec{Name: "q"}, "ottla.share.ttl.ms=1")
			n.expire(t, letters)
			if sent := n.redrive(t, "q").Sent; sent != int64(letters) {
				t.Errorf("sent %d of %d letters", sent, letters)
			}
			n.deleteQueueTopic(t, "dlq.q")
		}
	})
}

func TestAQueueByDurationCountsFromItsCreation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), smallShareTopics)
		n.topic(t, "q", 2)
		n.produce(t, "q", 0, 3)
		time.Sleep(2 * time.Minute)
		n.produce(t, "q", 0, 2)
		n.createQueue(t, groupadmin.QueueSpec{Name: "q"}, "share.auto.offset.reset=by_duration:PT1M")
		n.produce(t, "q", 1, 1)
		time.Sleep(2 * time.Minute)
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeGroupConfig, "q", "ottla.share.ttl.ms", "1")
		time.Sleep(10 * time.Second)
		n.expectEndOffset(t, "dlq.q", 3)
	})
}

func TestAQueueResumesSoonAfterAChangeOfTheMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), smallShareTopics)
		// Periodic rounds, which are two seconds apart, cannot serve all three in time.
		for _, name := range []string{"a", "b", "c"} {
			n.topic(t, name, 1)
			n.produce(t, name, 0, 1)
			n.createQueue(t, groupadmin.QueueSpec{Name: name}, "ottla.share.ttl.ms=1")
			time.Sleep(500 * time.Millisecond)
			n.expectEndOffset(t, "dlq."+name, 1)
		}
	})
}
