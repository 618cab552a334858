package replica

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/record"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
)

func TestTruncationsOfOneResponseShareCheckpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, diverged = maxTruncators * followsPerTruncator, 64
		f := newFleet(t, 2)
		disk := vfs.NewFaulty(vfs.NewMem())
		f.restart(1, disk)
		f.apply(topicOn("t", partitions, []int32{1, 2}, []int32{1, 2}, 1)...)
		id, leader := topicID("t"), int32(2)
		var changes []*record.Record
		for i := range int32(partitions) {
			changes = append(changes, record.Of(&record.PartitionChange{TopicId: id[:], Partition: i, Leader: &leader}))
		}
		for i := range int32(diverged) {
			p, err := f.brokers[1].Leader(id, i)
			if err != nil {
				t.Fatal(err)
			}
			p.mustAppend(t, 1, 1)
		}
		f.brokers[1].store.FlushDue()
		f.apply(changes...)

		var checkpoints atomic.Int32
		disk.Set(vfs.Rule{Ops: vfs.OpCreate, Path: checkpoint.RecoveryPoints, Before: func() {
			checkpoints.Add(1)
			time.Sleep(time.Millisecond)
		}})
		f.exchange(1, 2)
		for i := range int32(diverged) {
			if l := f.brokers[1].table.partition(id, i).log; l.LogEndOffset() != 0 || l.Err() != nil {
				t.Errorf("partition %d ends at %d, error %v", i, l.LogEndOffset(), l.Err())
			}
		}
		if n := checkpoints.Load(); n > diverged/2 {
			t.Errorf("%d checkpoints for %d truncations", n, diverged)
		}
	})
}
