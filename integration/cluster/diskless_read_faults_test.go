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
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/mirror/api"
	"ottla/log/vfs"
)

func TestSlowConsumersGetTheRecordsOfAColdPartitionFromASlowStore(t *testing.T) {
	for name, k := range map[string]coldPartitionCase{
		"diskless, beside local records": {localBatches: 8},
		"tiered, alone":                  {tiered: true},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, k.run) })
	}
}

type coldPartitionCase struct {
	tiered       bool
	localBatches int // in another partition
}

func (k coldPartitionCase) run(t *testing.T) {
	const getTime = 2 * time.Second
	t.Cleanup(func() { time.Sleep(getTime) })
	r := newDisklessRig(t, 1, "share.coordinator.state.topic.num.partitions", "1")
	r.createDiskless("t", 2)
	if r.writeValues("t", 1, "cold"); k.tiered {
		r.rewriteAll()
	}
	r.setDiskless("t", false)
	for range k.localBatches {
		r.writeValues("t", 0, strings.Repeat("local", 20))
	}
	time.Sleep(cacheIdleTime)
	r.faults.Set(vfs.Rule{Ops: vfs.OpRead, Path: "/store/", Before: func() { time.Sleep(getTime) }})
	expectCold := func(who string, fetch func() bool) {
		for range 5 {
			found := fetch()
			if time.Sleep(cacheIdleTime); found {
				return
			}
		}
		t.Errorf("the %s never gets the cold records", who)
	}
	n, req := r.nodes[0], kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t"}}
	for p := range int32(2) {
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition, wanted.PartitionMaxBytes = p, 1<<20
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, wanted)
	}
	hasCold := func() bool {
		return len(n.ask(t, req, 12).(*kmsg.FetchResponse).Topics[0].Partitions[1].RecordBatches) > 0
	}
	expectCold("consumer", hasCold)
	req.MinBytes, req.MaxWaitMillis = 1<<20, 60_000 // the cache drops the records during such a wait
	expectCold("consumer that waits for more", hasCold)

	g := rigShareGroup(t, n)
	g.resetTo(0, 0)
	m := g.member("a")
	m.partitions, m.client = 2, n.client(t, kgo.ConnIdleTimeout(10*time.Minute))
	expectCold("share consumer", func() bool { return strings.Contains(m.fetch(atMostRecords(1)), "1:0-0") })
	r.faults.Set()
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
		r.all.createQueue(t, groupadmin.QueueSpec{Name: "ordered", Topic: "t"}, "ottla.share.order=key")
		r.all.createQueue(t, groupadmin.QueueSpec{Name: "plain", Topic: "t"})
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
