package segment

import (
	"errors"
	"io/fs"
	"strings"
	"sync/atomic"
)

// ErrGone says that the file was deleted or replaced: the log's list of segments has changed since the caller looked at it.
var ErrGone = errors.New("segment was deleted or replaced")

// slot is the place of one file, open or not.
type slot struct {
	files  *Files
	name   string // of a .log file, or of the one that an index belongs to: see path
	handle atomic.Pointer[Handle]
	kind   fileKind
	behind bool // the file may be written behind: see Segment.Write
	gone   bool // guarded by files.mu
}

type fileKind uint8

const (
	batchFile fileKind = iota
	offsetIndexFile
	timeIndexFile
	txnIndexFile
)

var indexSuffixes = [...]string{
	offsetIndexFile: IndexSuffix, timeIndexFile: TimeIndexSuffix, txnIndexFile: TxnIndexSuffix,
}

// path is the file's name. That of an index is made when it is needed, so that a segment keeps one
// string and not four.
func (s *slot) path() string {
	if s.kind == batchFile {
		return s.name
	}
	return strings.TrimSuffix(s.name, LogSuffix) + indexSuffixes[s.kind]
}

// acquire pins the file, opening it if need be.
func (s *slot) acquire() (*Handle, error) {
	if h := s.handle.Load(); h != nil && h.pin() {
		return h, nil
	}
	file, err := s.files.fs.Open(s.path())
	if err != nil {
		return nil, err
	}
	return s.files.add(s, file)
}

// create makes the file, in the place of one that may be there, and pins it. Readers of the old one keep it.
func (s *slot) create() (*Handle, error) {
	s.files.forget(s)
	file, err := s.files.fs.Create(s.path())
	if errors.Is(err, fs.ErrExist) {
		if err = s.files.fs.Remove(s.path()); err == nil {
			file, err = s.files.fs.Create(s.path())
		}
	}
	if err != nil {
		return nil, err
	}
	return s.files.add(s, file)
}

// seclude makes that nobody opens the name any more: it is about to be removed or to stand for another file.
func (s *slot) seclude() {
	s.files.mu.Lock()
	s.gone = true
	s.files.mu.Unlock()
}

// retire is seclude, and gives up the cache's pin. Readers keep what they have pinned.
func (s *slot) retire() {
	s.seclude()
	s.files.forget(s)
}
