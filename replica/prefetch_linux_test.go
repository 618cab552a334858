//go:build linux && !portable

package replica

import (
	"testing"
	"testing/synctest"

	"ottla/log/vfs"
	"ottla/protocol"
)

func TestAFollowerGetsOldRecordsThatTheLeaderHasToReadFirst(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		const batches, count = 30, 10_000
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1}, 1)...)
		f.restart(1, vfs.OS{})
		for range batches {
			f.produce(1, count)
		}
		file, err := vfs.OS{}.OpenReadOnly("data/t-0/00000000000000000000.log")
		f.must(err)
		defer file.Close()
		for range 2 * batches {
			vfs.Uncache(file, 0, 1<<30) // also between a read and its use, as under memory pressure
			f.exchange(2, 1)
			synctest.Wait()
		}
		all := [2]protocol.Offset{batches * count, batches * count}
		f.expect("caught up", all, all)
		f.must(f.brokers[1].store.Close())
	})
}
