package send

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/queue/sqs/api"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/queueheader"
)

func TestWindowCountsFromTheFirstSend(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.expect("0 1 =0", job("a"), job("b"), job("a"))
		time.Sleep(api.DeduplicationWindow)
		c.expect("=0 2", job("a"), job("c"))
		c.log.elect(3)
		c.expect("=0", job("a"))
		time.Sleep(time.Millisecond)
		c.expect("3 =3 =2", job("a"), job("a"), job("c"))
	})
}

func TestScopeOfDeduplication(t *testing.T) {
	inCluster(t, func(c *cluster) {
		moved := api.Outgoing{Key: []byte("x")}
		c.expect("0 =0 1 2", inGroup("x", "ab"), inGroup("y", "ab"), moved, moved)
		c.queue.DeduplicatePerGroup = true
		c.expect("3 4 5 =3", inGroup("x", "ab"), inGroup("y", "ab"), inGroup("bx", "a"), inGroup("x", "ab"))
		c.queue.FIFO = false
		c.expect("6", inGroup("x", "ab"))
	})
}

func TestConcurrentDuplicatesAreAppendedOnce(t *testing.T) {
	inCluster(t, func(c *cluster) {
		var senders sync.WaitGroup
		for range 20 {
			senders.Go(func() { c.expect("0", with(api.Outgoing{}, api.DeduplicationHeader, "a")) })
		}
		senders.Wait()
	})
}

func TestDuplicateWaitsForItsOriginal(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.log.stalled = true
		c.expect("REQUEST_TIMED_OUT REQUEST_TIMED_OUT", job("kept"), job("lost"))
		c.expect("REQUEST_TIMED_OUT", job("kept"))
		c.log.elect(1)
		c.expect("REQUEST_TIMED_OUT", job("kept"))
		c.log.change(func() { c.log.stalled = false })
		c.expect("=0 1", job("kept"), job("lost"))
	})
}

func TestFailedAppendLeavesNoID(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.leader.windows.ids.Max = 1
		c.log.appendErrs = []error{kerr.NotEnoughReplicas, kerr.InvalidRecord, kerr.InvalidRecord}
		c.expect("NOT_ENOUGH_REPLICAS NOT_ENOUGH_REPLICAS", job("a"), job("a"))
		c.expect("INVALID_RECORD 0 =0", job("a"), job("a"), job("a"))
	})
}

func TestRebuildIgnoresCopiesAndForeignTimestamps(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.log.change(func() {
			nowMs := time.Now().UnixMilli()
			c.log.add(nowMs+time.Hour.Milliseconds(), c.stored("future"))
			c.log.add(nowMs+1000, c.stored("skewed"))
			c.log.add(1, c.stored("ancient"))
			c.log.add(nowMs, with(c.stored("letter"), queueheader.DeadLetterTopic, "jobs"))
			c.log.add(nowMs, with(c.stored("redriven"), queueheader.RedriveGroup, "jobs"))
			batch.SetProducerID(c.log.batches[4], protocol.RedriveProducer("jobs", 1, true))
		})
		c.expect("5 =1 6 7 8", job("future"), job("skewed"), job("ancient"), job("letter"), job("redriven"))
	})
}

func TestRebuildDoesNotStartAtAnOldRecordFromTheFuture(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.log.change(func() { c.log.add(time.Now().UnixMicro(), api.Outgoing{}) })
		time.Sleep(api.DeduplicationWindow + time.Millisecond)
		c.log.readErr = kerr.KafkaStorageError
		c.expect("1", job("a"))
	})
}

func TestRebuildWaitsForTieredStorage(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.expect("0", job("a"))
		ready := make(chan struct{})
		c.log.readErr = &log.PendingError{Ready: ready}
		c.log.elect(1)
		time.AfterFunc(15*time.Second, func() {
			c.log.change(func() { c.log.readErr = nil })
			close(ready)
		})
		c.expect("REQUEST_TIMED_OUT", job("a"))
		c.expect("=0", job("a"))
	})
}

func TestCorruptionStopsSendsUntilItsIDsHaveExpired(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.log.change(func() { c.log.add(time.Now().Add(time.Hour).UnixMilli(), api.Outgoing{}) })
		c.log.readErr = kerr.KafkaStorageError
		c.expect("KAFKA_STORAGE_ERROR", job("a"))
		time.Sleep(api.DeduplicationWindow)
		c.expect("KAFKA_STORAGE_ERROR", job("a"))
		time.Sleep(time.Minute)
		c.expect("1", job("a"))
	})
}

func TestIDsAreBoundedAndFreedWhenIdle(t *testing.T) {
	inCluster(t, func(c *cluster) {
		ws := &c.leader.windows
		ws.ids.Max = 2
		c.expect("0 1", job("a"), job("b"))
		c.expect("THROTTLING_QUOTA_EXCEEDED", job("c"))
		c.expect("=0", job("a"))

		ws.ids.Max = 1
		c.log.elect(2)
		c.expect("THROTTLING_QUOTA_EXCEEDED", job("b"))
		ws.ids.Max = 2
		c.expect("=1", job("b"))

		time.Sleep(api.DeduplicationWindow + 2*generationSpan)
		ws.mu.Lock()
		defer ws.mu.Unlock()
		if len(ws.all) > 0 || ws.ids.Used() != 0 || ws.sweeper != nil {
			c.Errorf("left: %d windows, %d ids, the timer %v", len(ws.all), ws.ids.Used(), ws.sweeper)
		}
	})
}

func TestBusyQueueLeavesIDsForOthers(t *testing.T) {
	inCluster(t, func(c *cluster) {
		for i := range 80 {
			c.expect(fmt.Sprint(i), job(fmt.Sprint(i)))
		}
		c.expect("THROTTLING_QUOTA_EXCEEDED", job("more"))
		busy := c.log
		c.log, c.queue.TopicID[0] = &fakeLog{}, 1
		c.expect("0 1", job("a"), job("b"))
		c.log, c.queue.TopicID[0] = busy, 0
		c.expect("=7", job("7"))
	})
}

func TestIDsEndWithTheirQueueOrItsPurge(t *testing.T) {
	for _, next := range []api.Queue{{FIFO: true, Name: "other"}, {FIFO: true, CreatedMs: 1}, {FIFO: true, PurgedMs: 1}} {
		inCluster(t, func(c *cluster) {
			c.expect("0 1 2", job("a"), job("b"), job("c"))
			moved := c.stored("c")
			c.queue = next
			c.expect("3", job("a"))
			c.log.elect(4)
			c.expect("=3 4 5", job("a"), job("b"), moved)
		})
	}
}
