package group

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// withDeletedTopic runs a test on a queue that starts at the latest offset, and whose topic is deleted.
func withDeletedTopic(t *testing.T, test func(b *shareBench)) {
	withShareBench(t, func(b *shareBench) {
		b.cluster.values.Override = map[string]string{"ottla.share.order": "none"}
		b.expect("a", 0, 3)
		b.expect("a", -1, 0)
		b.deleteTopic()
		test(b)
	})
}

func (b *shareBench) deleteTopic() {
	id := b.cluster.topics["jobs"].ID
	b.cluster.set("jobs", 0)
	b.c.TopicDeleted("jobs", id)
	synctest.Wait()
	clear(b.state.stored) // as the share coordinator does
}

func (b *shareBench) createTopic(partitions int32) {
	b.cluster.set("jobs", partitions)
	b.c.PartitionsAdded(false)
	b.wait(time.Second)
}

func TestAQueueStartsAtZeroInATopicThatIsCreatedAgain(t *testing.T) {
	withDeletedTopic(t, func(b *shareBench) {
		b.expectStarts()
		for range 20 { // more often than a queue keeps deleted topics
			b.createTopic(2)
			b.expectStarts(0, 0)
			b.deleteTopic()
		}
		b.cluster.set("jobs", 1) // which only the next coordinator notices
		b.failOver()
		b.wait(time.Second)
		b.expectStarts(0)
	})
}

func TestASuccessorStartsAtZeroIfItsInitializationFailsInPart(t *testing.T) {
	withDeletedTopic(t, func(b *shareBench) {
		b.state.refused = map[int32]bool{1: true}
		b.createTopic(2)
		b.state.Lock()
		b.state.refused = nil
		b.state.Unlock()
		b.wait(10 * time.Second)
		b.expectStarts(0, 0)
	})
}

func TestAQueueDoesNotReturnToASuccessorWhoseOffsetsWereDeleted(t *testing.T) {
	withDeletedTopic(t, func(b *shareBench) {
		b.createTopic(1)
		b.expectStarts(0)
		b.ask(&kmsg.DeleteShareGroupOffsetsRequest{
			GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "jobs"}},
		})
		b.wait(2 * checkInterval)
		b.expectStarts()
	})
}

func TestAQueueWhoseTopicIsDeletedCanBeDeleted(t *testing.T) {
	withDeletedTopic(t, func(b *shareBench) {
		b.expectError(b.deleteGroup(), nil)
		b.expectExists(false)
	})
}
