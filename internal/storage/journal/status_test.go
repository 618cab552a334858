package journal

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/image"
	"ottla/protocol"
)

// startingBroker has no leadership until it is ready.
type startingBroker struct {
	*cluster
	ready atomic.Bool
}

func (b *startingBroker) Leadership(p protocol.TopicIDPartition, epoch protocol.LeaderEpoch) (Log, error) {
	if !b.ready.Load() {
		return nil, errors.New("not the leader")
	}
	return b.cluster.Leadership(p, epoch)
}

func TestALeadershipThatIsNotReadyIsAFailureOnlyIfThatLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.logs[catalogShard].commit("a")
		j, broker := c.journal(1), &startingBroker{cluster: c}
		j.o.Broker = broker
		go j.Run(t.Context())
		wantAfter := func(d time.Duration, want error) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if err := j.Status().Err; !errors.Is(err, want) {
				t.Fatalf("the status has the error %v, want %v", err, want)
			}
		}
		wantAfter(2*time.Second, nil)
		broker.ready.Store(true)
		wantAfter(readyPause, nil)
		c.expect(catalogShard, "a") // before the interval has passed

		broker.ready.Store(false)
		wantAfter(readyGrace, nil)
		wantAfter(j.o.Interval(), errNotReady)
		broker.ready.Store(true)
		wantAfter(j.o.Interval(), nil)
	})
}

func TestANewLeaderOfADisklessPartitionDoesNotWaitForItsRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, first, second := newDisklessCluster(t)
		l.point("a")
		c.round(first)
		l.point("bc")
		l.high = 2
		go second.Run(t.Context())
		time.Sleep(3 * time.Second)
		synctest.Wait()
		old := c.img.Topic("orders")
		c.elect(orders, 2)
		second.Follow(c.img, &image.Delta{Topics: []image.TopicChange{{Old: old, New: c.img.Topic("orders")}}})
		synctest.Wait()
		c.expectTail(0, "ab")
		c.mu.Lock()
		l.high = 3
		c.mu.Unlock()
		time.Sleep(readyPause)
		synctest.Wait()
		c.expectTail(0, "abc")

		c.mu.Lock()
		l.point("d")
		c.mu.Unlock()
		time.Sleep(6 * time.Second) // until the round of all brokers
		synctest.Wait()
		c.expectTail(0, "abcd")
	})
}

func TestTheStatusNamesATailThatWaitsForTheUploader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, j, _ := newDisklessCluster(t)
		large := strings.Repeat("x", maxInlineBytes)
		expect := func(partitions string, wait time.Duration) {
			t.Helper()
			c.round(j)
			time.Sleep(time.Minute)
			if s := j.Status(); strings.Join(s.Behind, " ") != partitions || s.BehindFor != wait {
				t.Fatalf("the status is %+v, want %q for %v", s, partitions, wait)
			}
		}
		l.commit(large, large)
		expect("orders-0", time.Minute)
		l.tiered = 1
		l.commit(large)
		l.point("a")
		expect("orders-0", 2*time.Minute)
		l.tiered = 2
		c.setDiskless(false)
		expect("orders-0", time.Minute)
		l.tiered = 3
		l.commit(large)
		expect("", 0)
		c.setDiskless(true)
		expect("orders-0", time.Minute)
		c.elect(orders, 2)
		expect("", 0)
	})
}
