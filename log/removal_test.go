package log

import (
	"math"
	"testing"
	"time"

	"ottla/log/vfs"
)

func TestPiecesAreWhatTheDiskFreesInAMoment(t *testing.T) {
	for _, c := range []struct {
		name       string
		last       int64
		took, late time.Duration
		next       int64
		pause      time.Duration
	}{
		{"the first", 0, 0, 0, vfs.SmallPiece, removalPause},
		{"a fast disk", vfs.SmallPiece, time.Microsecond, 0, vfs.LargePiece, removalPause},
		{"a slower one", 8 << 20, 2 * pieceTime, 0, 4 << 20, 78 * pieceTime},
		{"a stalled one", vfs.LargePiece, time.Minute, 0, vfs.SmallPiece, longestRemovalPause},
		{"it takes long", 8 << 20, 2 * pieceTime, removalLate, 4 << 20, removalPause},
		{"removals pile up", vfs.SmallPiece, time.Second, time.Hour, vfs.LargePiece, removalPause},
	} {
		now := time.Now()
		r := removal{due: now.Add(-c.late), dir: busyDirectory()}
		if next, pause := nextPiece(c.last, c.took, c.late), r.pause(c.took, now); next != c.next || pause != c.pause {
			t.Errorf("%s: %d bytes after %v, want %d after %v", c.name, next, pause, c.next, c.pause)
		}
	}
}

// busyDirectory is one that producers use.
func busyDirectory() *directory {
	d := &directory{flusher: newFlusher(nil)}
	d.disk = newScheduler(d)
	d.disk.model.lastFlush = math.MaxInt64
	return d
}
