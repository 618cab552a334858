package log

import (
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
	}{
		{"the first", 0, 0, 0, vfs.SmallPiece},
		{"a fast disk", vfs.SmallPiece, time.Microsecond, 0, vfs.LargePiece},
		{"a slower one", 8 << 20, 2 * pieceTime, 0, 4 << 20},
		{"a stalled one", vfs.LargePiece, time.Minute, 0, vfs.SmallPiece},
		{"removals pile up", vfs.SmallPiece, time.Second, time.Minute, vfs.LargePiece},
	} {
		if next := nextPiece(c.last, c.took, c.late); next != c.next {
			t.Errorf("%s: %d bytes, want %d", c.name, next, c.next)
		}
	}
}
