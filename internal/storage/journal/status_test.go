package journal

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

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
