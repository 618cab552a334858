package log

import (
	"testing"

	"ottla/log/vfs"
)

func TestLogWithMoreSegmentsThanDescriptorsIsCompacted(t *testing.T) {
	s := openRationed(t, ration(vfs.NewMem(), fewFiles))
	c := smallSegments()
	l := openLog(t, s, c, NopObserver{})
	fillSegments(t, l, fewFiles)
	c.Compact, c.SegmentBytes = true, 1<<20 // all of them would fit into one
	l.SetConfig(c)
	before := l.Size()
	if failed := s.CleanAll(); failed > 0 || l.Err() != nil || l.Size() > before/4 {
		t.Errorf("%d logs failed; %d of %d bytes are left: %v", failed, l.Size(), before, l.Err())
	}
}
