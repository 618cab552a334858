package log

import (
	"errors"
	"testing"

	"ottla/log/checkpoint"
	"ottla/log/vfs"
)

func TestASnapshotThatTheLevel7ReleaseNeverWroteIsNotReported(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l, c := partlyTiered(t, s)
	noError(t, errors.Join(l.RestartAt(Restart{Offset: 20}), s.Close()))
	for range 2 { // the second round follows a rollback
		noError(t, snapshotFiles{l}.removeAll())
		noError(t, checkpoint.WriteOffsets(mem, "d", localStartsName, offsetTable{l.tp: 20}))

		s = openStore(t, mem)
		s.dirs[0].start() // the upgrade must not depend on a load of the log
		wantLostProducers(t, mem.CrashClone(nil, 1), c, false)
		noError(t, s.Close())
		wantLostProducers(t, mem, c, false)
	}
	noError(t, snapshotFiles{l}.removeAll())
	wantLostProducers(t, mem, c, true)
}

func TestTheUpgradeKeepsTheSnapshotsThatExist(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	c := tiered(DefaultConfig(), -1)
	l := openLog(t, s, c, NopObserver{})
	mustAppend(t, l, idempotent(0), 0)
	noError(t, errors.Join(l.RestartAt(Restart{Offset: 20, Producers: l.producers.AppendSnapshot(nil)}), s.Close()))
	noError(t, checkpoint.WriteOffsets(mem, "d", localStartsName, offsetTable{l.tp: 20}))

	l = openLog(t, openStore(t, mem), c, NopObserver{})
	mustAppend(t, l, idempotent(0), 0) // a retry
	wantOffsets(t, l, 0, 20, 20)
}
