package replica

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/record"
	"ottla/log/vfs"
)

func TestRecreatingATopicSharesTheSyncsOfItsDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 200
		mem := vfs.NewMem()
		fs := vfs.NewFaulty(mem)
		b := launch(t, fs, topic("old", partitions)...)
		defer b.stop(t)
		for range 2 { // the second records go through the redo log
			for n := range int32(partitions) {
				b.leader(t, "old", n).mustAppend(t, 1, -1)
			}
			time.Sleep(100 * time.Millisecond)
		}
		var syncs atomic.Int32
		fs.Set(vfs.Rule{Ops: vfs.OpSync | vfs.OpSyncDir, Before: func() {
			syncs.Add(1)
			time.Sleep(time.Millisecond)
		}})
		again := topic("new", partitions)
		again[0].GetTopic().Name = "old"
		b.apply(append([]*record.Record{deletion("old")}, again...)...)
		if got := syncs.Load(); got > 20 {
			t.Errorf("the metadata has waited for %d syncs", got)
		}
		fs.Set()
		for n := range int32(partitions) {
			b.leader(t, "new", n).mustAppend(t, 1, -1)
		}
		time.Sleep(100 * time.Millisecond)
		synctest.Wait()

		after := launch(t, mem.CrashClone(nil, 0), again...)
		defer after.stop(t)
		for n := range int32(partitions) {
			if got, want := len(after.leader(t, "new", n).read(t, 0)), len(records(1)); got != want {
				t.Fatalf("partition %d has %d bytes after a power loss, want %d", n, got, want)
			}
		}
	})
}

func TestApplyAllocatesNothingForUnchangedPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 5000
		b := launch(t, vfs.NewMem(), topicOn("t", partitions, []int32{2}, []int32{2}, 2)...)
		defer b.stop(t)
		id := topicID("t")
		change := record.Of(&record.PartitionChange{TopicId: id[:], Leader: new(int32(2))})
		if got := testing.AllocsPerRun(5, func() { b.apply(change) }); got > partitions/10 {
			t.Errorf("%v allocations for a change of one partition", got)
		}
	})
}
