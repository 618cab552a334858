//go:build linux && !portable

package log

import (
	"errors"
	"syscall"
	"testing"

	"ottla/log/vfs"
)

// The kernel does not know the descriptors of a mountFS. So each write-back fails and the sync after it would succeed,
// as on a disk that reports a lost write once.
func TestAFailedWriteBackIsAFailedSync(t *testing.T) {
	for name, writeBack := range map[string]func(s *Store, a, b *Log){
		"of a piece":                 func(s *Store, _, _ *Log) { s.WritePieces() },
		"at the end of a generation": func(s *Store, _, _ *Log) { s.Retire() },
		"in a flush pass": func(s *Store, a, b *Log) {
			appendAwaited(t, a, 2*redoBytes, false)
			appendAwaited(t, b, 2*redoBytes, false)
			s.FlushDue()
		},
	} {
		disk := &mountFS{Mem: vfs.NewMem(), files: map[uintptr]vfs.File{}}
		s := openStore(t, disk)
		s.PinDisk(true, false)
		a, b := openLog(t, s, DefaultConfig(), NopObserver{}), openOther(t, s, 0)
		const acknowledged = 7
		for range acknowledged {
			appendAwaited(t, a, 100_000, false)
			commit(t, a)
		}
		recorded(t, s, b, "b")

		writeBack(s, a, b)
		if err := a.dir().err(); !errors.Is(err, syscall.EBADF) || a.durable.Load() != acknowledged {
			t.Errorf("%s: durable up to %d, and the directory's error is %v", name, a.durable.Load(), err)
		}
		if end := restarted(t, disk.CrashClone(nil, 0)); end != acknowledged {
			t.Errorf("%s: %d records are left after a power cut", name, end)
		}
	}
}
