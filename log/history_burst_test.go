package log_test

import (
	"fmt"
	"syscall"
	"time"

	"ottla/log/checkpoint"
	"ottla/log/vfs"
)

// cutBarrier is the barrier of a cutDisk. Every seventh sync fails with another program's error.
type cutBarrier struct{ disk *cutDisk }

func (d *cutDisk) OpenBarrier(string) vfs.Barrier { return cutBarrier{d} }

func (cutBarrier) Covers(string) bool     { return true }
func (cutBarrier) Unwritten() int64       { return 0 }
func (cutBarrier) Confirm(vfs.File) error { return nil }
func (cutBarrier) Close() error           { return nil }

func (b cutBarrier) Sync() error {
	return b.disk.around(func() error {
		b.disk.barriers++
		if b.disk.barriers%7 == 0 {
			return syscall.EIO
		}
		b.disk.SyncEverything()
		return nil
	})
}

// burst writes to several partitions in one flush pass.
func (h *history) burst() {
	names := h.names()
	for range 2 + h.rng.IntN(3) {
		for _, p := range []*part{h.parts[names[h.rng.IntN(len(names))]], h.pick()} {
			h.touch(p.tp)
			h.append(p)
		}
	}
	h.say("pass")
	time.Sleep(10 * time.Millisecond)
	h.store.FlushDue()
	if h.rng.IntN(2) == 0 {
		h.say("a generation of the redo log ends")
		h.store.Retire()
	}
}

// checkTopicID checks that a partition with durable records has its partition.metadata.
func (r *restarted) checkTopicID(p *part) error {
	if !p.vouched || p.deleting {
		return nil
	}
	id, err := checkpoint.ReadPartition(r.disk, "d/"+p.tp.String())
	if err == nil && id != p.id {
		return fmt.Errorf("topic id is %s, want %s", id, p.id)
	}
	return err
}
