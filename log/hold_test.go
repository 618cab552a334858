package log

import (
	"testing"

	"ottla/log/vfs"
	"ottla/protocol"
)

type fixedHolder struct {
	NopObserver
	hold Hold
}

func (h *fixedHolder) Hold(*Log) Hold { return h.hold }

func TestAHoldMovesWithItsLog(t *testing.T) {
	s, c := twoDirectories(t, vfs.NewMem()), DefaultConfig()
	c.SegmentBytes, c.RetentionBytes = 100, 0
	holder := &fixedHolder{}
	l := openLog(t, s, c, holder)
	for _, epoch := range []protocol.LeaderEpoch{0, 0, 2, 2, 2} {
		mustAppend(t, l, records(0, "one to a segment"), epoch)
	}
	mustMove(t, s, l, s.Directories()[1])
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	for want, hold := range []Hold{{-1, -1}, {1, 0}, {4, 1}, {3, -1}, {4, 3}, {Offset: NotHeld}} {
		holder.hold = hold
		if s.Retain(); l.LogStartOffset() != protocol.Offset(want) {
			t.Errorf("with %+v the log starts at %d, want %d", hold, l.LogStartOffset(), want)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}
