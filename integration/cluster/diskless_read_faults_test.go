package cluster

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/mirror/api"
	"ottla/log/vfs"
)

func TestSlowConsumersGetTheRecordsOfAColdPartition(t *testing.T) {
	withSlowGets(t, func(t *testing.T, r *disklessRig, n *node) {
		r.createDiskless("t", 2)
		r.writeValues("t", 1, "cold")
		r.setDiskless("t", false)
		for range 8 {
			r.writeValues("t", 0, strings.Repeat("local", 20))
		}
		time.Sleep(cacheIdleTime)
		expectCold := func(who string, fetch func() bool) {
			for range 5 {
				found := fetch()
				if time.Sleep(cacheIdleTime); found {
					return
				}
			}
			t.Errorf("the %s gets only local records", who)
		}
		cl := n.client(t, kgo.ConsumeTopics("t"), kgo.FetchMaxPartitionBytes(100))
		expectCold("consumer", func() (found bool) {
			cl.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) { found = found || r.Partition == 1 })
			return found
		})
		cl.Close()

		g := rigShareGroup(t, n)
		g.resetTo(0, 0)
		m := g.member("a")
		m.partitions, m.client = 2, n.client(t, kgo.ConnIdleTimeout(10*time.Minute))
		expectCold("share consumer", func() bool {
			return strings.Contains(m.fetch(atMostRecords(1)), "1:0-0")
		})
	})
}

// disturb takes each node away in turn, with and without a working store, and calls work in each state.
func (r *disklessRig) disturb(usual vfs.Rule, work func()) {
	for i := range r.nodes {
		work()
		r.isolate(i)
		work()
		time.Sleep(12 * time.Second)
		r.faults.Set(vfs.Rule{Ops: vfs.OpOpen | vfs.OpCreate, Path: "/store", Err: syscall.EIO})
		work()
		r.heal()
		time.Sleep(3 * time.Second)
		r.restart((i + 1) % len(r.nodes))
		work()
		time.Sleep(3 * time.Second)
		r.faults.Set(usual)
		time.Sleep(3 * time.Second)
	}
}

func TestAMirrorIntoADisklessTopicOutlastsLeadersAndTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 3
		slow, target := slowSharedGets(t), prepareDisklessRig(t, 3, "log.diskless.enable", "true")
		m := newMirrorRig(t, 1, 3, func(m *mirrorRig) { m.target.configure, target.mirrorSide = target.configure, m.target })
		source := &disklessRig{tableRig: &tableRig{mirrorSide: m.source}}
		source.createTopic("t", partitions)
		m.create()
		target.disturb(slow, func() {
			source.writeToAll(partitions, 1000)
			source.writeToAll(partitions, 1000) // these wait for the linger
		})
		m.awaitCaughtUp()
		m.must(api.Request{Op: api.Promote})
		for p := range int32(partitions) {
			m.expectSameBatches("t", p)
		}
		if objects := len(target.sharedObjects()); objects < 9 {
			t.Errorf("the copy has taken %d objects", objects)
		}
	})
}

func TestDisklessQueuesOutlastLeadersAndTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := slowSharedGets(t)
		r := newDisklessRig(t, 3, "share.coordinator.state.topic.num.partitions", "1")
		r.createDiskless("t", 3)
		r.all.createQueue(t, admin.QueueSpec{Name: "ordered", Topic: "t"}, "ottla.share.order=key")
		r.all.createQueue(t, admin.QueueSpec{Name: "plain", Topic: "t"})
		const perState, jobs = 6, 6 * 12
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		var workers sync.WaitGroup
		for _, queue := range []string{"ordered", "plain"} {
			cl := r.all.client(t, kgo.ShareGroup(queue), kgo.ConsumeTopics("t"))
			workers.Go(func() {
				defer cl.Close()
				seen := map[string]bool{}
				for ; len(seen) < jobs && ctx.Err() == nil; time.Sleep(time.Second) {
					cl.PollRecords(ctx, 2).EachRecord(func(job *kgo.Record) { seen[string(job.Value)] = true })
				}
				if len(seen) != jobs {
					t.Errorf("queue %s has delivered %d of %d jobs", queue, len(seen), jobs)
				}
			})
		}
		// The client waits for a producer id under a mutex, which would stop virtual time.
		producer, sent := r.all.client(t, kgo.DisableIdempotentWrite(), kgo.AlwaysRetryEOF()), 0
		r.disturb(slow, func() {
			for range perState {
				sent++
				job := &kgo.Record{Topic: "t", Key: fmt.Append(nil, sent%12), Value: fmt.Append(nil, sent)}
				workers.Add(1)
				producer.Produce(ctx, job, func(job *kgo.Record, err error) {
					defer workers.Done()
					if err != nil {
						t.Errorf("produce job %s to partition %d: %v", job.Value, job.Partition, err)
					}
				})
			}
		})
		workers.Wait()
	})
}
