package log

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"ottla/log/segment"
	"ottla/protocol"
)

// checkFiles takes the log offline if one of its files has been removed or has shrunk. An open file
// would hide that until the next start.
func (c logScrub) checkFiles() {
	l := c.log
	l.lockIO()
	err := c.missing(*l.segments.Load())
	l.unlockIO()
	if err != nil && l.Err() == nil {
		l.fail(err)
	}
}

// missing returns the error of the first such segment, or nil. The caller holds Log.ioLock, so that no
// file is replaced meanwhile.
func (c logScrub) missing(segs []*segment.Segment) error {
	l := c.log
	sizes := make([]int64, len(segs))
	for i, s := range segs {
		sizes[i] = s.Written() // before the look at the directory: files grow
	}
	entries, err := l.dir().fs.ReadDir(l.path())
	if errors.Is(err, fs.ErrNotExist) && len(segs) > 0 {
		return fmt.Errorf("%s: %w", l.path(), errLost)
	}
	if err != nil {
		return nil // whoever has something to do there will meet it as well
	}
	found := make(map[string]int64, len(entries))
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			found[e.Name()] = info.Size()
		}
	}
	for i, s := range segs {
		size, there := found[path.Base(s.Name())]
		if there && size >= sizes[i] || !l.has(s) { // retention may have taken it
			continue
		}
		bad := &segment.CorruptionError{Name: s.Name(), Position: size, Offset: protocol.NoOffset, Err: io.ErrUnexpectedEOF}
		if !there {
			bad.Err = errMissing
		}
		return asCorrupt(bad)
	}
	return nil
}

var errMissing = errors.New("the file is missing")
