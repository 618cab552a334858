package cluster

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/storage/status"
	"ottla/log/vfs"
)

// rewriteAll has all records tiered, and then deletes the shared objects.
func (r *disklessRig) rewriteAll() {
	r.t.Helper()
	for _, answer := range r.askAll(status.Request{Op: status.Flush}) {
		for _, f := range answer.Flushed {
			if f.Error != "" {
				r.t.Fatalf("flush: %+v", f)
			}
		}
	}
	for _, name := range r.sharedObjects() {
		r.check(r.disk.Remove(name))
	}
}

// uploadStatus describes the first partition of a topic on a single node.
func (r *disklessRig) uploadStatus(topic string) status.Partition {
	return r.askAll(status.Request{Op: status.Describe, Topic: topic})[0].Broker.Partitions[0]
}

func TestDisklessRewriteReadsEachObjectOncePerBrokerAndChangesNoByte(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 12
		r := newDisklessRig(t, 3)
		r.createDiskless("t", partitions, "message.timestamp.type", "LogAppendTime")
		var gets atomic.Int64
		r.faults.Set(vfs.Rule{Ops: vfs.OpRead, Path: sharedDirectory, Before: func() { gets.Add(1) }})
		write := func(opts ...kgo.Opt) {
			cl := r.all.client(t, append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
			defer cl.Close()
			var records []*kgo.Record
			for p := range int32(partitions) {
				records = append(records, &kgo.Record{Topic: "t", Partition: p, Value: []byte{byte(p)}})
			}
			r.check(cl.ProduceSync(t.Context(), records...).FirstErr())
			time.Sleep(5 * time.Second)
		}
		if write(); gets.Load() != 0 {
			t.Errorf("%d GETs of objects that the leaders have written themselves", gets.Load())
		}
		own := len(r.sharedObjects())
		write(inZone(0))
		if n, objects := int(gets.Load()), len(r.sharedObjects())-own; n == 0 || n > 2*objects {
			t.Errorf("%d GETs of %d objects by two brokers", n, objects)
		}
		before := r.batches("t", 5)
		r.rewriteAll()
		r.restart(0, 1, 2)
		time.Sleep(15 * time.Second)
		same := func(a, b fetchedBatch) bool { return bytes.Equal(a.data, b.data) }
		if after := r.batches("t", 5); len(after) != 2 || !slices.EqualFunc(before, after, same) {
			t.Errorf("the batches were %v, and are %v", before, after)
		}
	})
}

func TestDisklessTopicsAreCompactedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1)
		r.createTopic("compacted", 1, "cleanup.policy", "compact", "max.compaction.lag.ms", "5000")
		r.createDiskless("expiring", 1, "retention.ms", "5000")
		for i, key := range []string{"a", "b", "a", "c", "c"} {
			if i == 2 {
				r.setDiskless("compacted", true)
			}
			r.write(&kgo.Record{Topic: "compacted", Key: []byte(key), Value: []byte("v")}, &kgo.Record{Topic: "expiring"})
		}
		time.Sleep(40 * time.Second)
		var kept []int
		for _, b := range r.batches("compacted", 0) {
			if b.Count > 0 {
				kept = append(kept, int(b.BaseOffset))
			}
		}
		if !slices.Equal(kept, []int{1, 2, 4}) {
			t.Errorf("compaction has kept the offsets %v", kept)
		}
		if p := r.uploadStatus("expiring"); p.LogStart != 5 || p.TieredEnd != 5 || p.Objects != 0 {
			t.Errorf("status %+v", p)
		}
	})
}

func TestDisklessTieredEndPassesALostObjectOnceItsRecordsAreGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1, "ottla.storage.upload.interval.ms", "10000")
		r.createDiskless("deleted", 1)
		r.createDiskless("expired", 1, "retention.ms", "40000")
		topics := []string{"deleted", "expired"}
		for _, topic := range topics {
			r.writeValues(topic, 0, "a")
		}
		lost := r.sharedObjects()
		for _, name := range lost {
			r.check(r.disk.Remove(name))
		}
		const leftover = "/data0/ottla.scratch/spool"
		closeNode(t, r.nodes[0].Node)
		r.check(r.disk.MkdirAll(leftover))
		r.start(0, r.nodeConfig(0))
		time.Sleep(20 * time.Second)
		if _, err := r.disk.Stat(leftover); err == nil {
			t.Error("the scratch files of the previous process are kept")
		}
		for _, topic := range topics {
			p, v := r.uploadStatus(topic), r.askAll(status.Request{Op: status.Verify, Topic: topic})[0].Verified[0]
			if p.Wait != status.WaitDamaged || len(p.Damaged) != 1 || !slices.Equal(p.Damaged, v.Findings) ||
				!slices.Contains(lost, "/store/"+p.Damaged[0].Key) || !strings.Contains(p.Error, "before offset 1") {
				t.Errorf("status %+v, verification %+v", p, v)
			}
		}
		if store := r.askAll(status.Request{Op: status.Describe})[0].Broker.Store; store.Error != "" {
			t.Errorf("the store counts as failing: %s", store.Error)
		}
		r.check(r.deleteBefore("deleted", 1))
		time.Sleep(30 * time.Second)
		for _, topic := range topics {
			if p := r.uploadStatus(topic); p.TieredEnd != 1 || p.Wait != "" || len(p.Damaged) > 0 {
				t.Errorf("status %+v", p)
			}
		}
	})
}
