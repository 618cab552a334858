package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf16"
	"unicode/utf8"
)

// wideEncoding is a Unicode encoding whose code units are wider than a byte.
type wideEncoding struct {
	name  string
	mark  string // the byte order mark, which is one code unit
	order binary.ByteOrder
}

// UTF-32LE comes before UTF-16LE, whose mark is a prefix of its own.
var wideEncodings = []wideEncoding{
	{"UTF-32LE", "\xff\xfe\x00\x00", binary.LittleEndian},
	{"UTF-32BE", "\x00\x00\xfe\xff", binary.BigEndian},
	{"UTF-16LE", "\xff\xfe", binary.LittleEndian},
	{"UTF-16BE", "\xfe\xff", binary.BigEndian},
}

const utf8Mark = "\xef\xbb\xbf"

// decodeText drops a byte order mark at the start of r, and converts UTF-16 and UTF-32 text that
// has one to UTF-8. Any other input stays as it is.
func decodeText(r *bufio.Reader) *bufio.Reader {
	r = bufio.NewReaderSize(&stickyReader{r: r}, inputBuffer)
	if startsWith(r, utf8Mark) {
		_, _ = r.Discard(len(utf8Mark)) // cannot fail: the bytes are buffered
		return r
	}
	for _, e := range wideEncodings {
		if startsWith(r, e.mark) && e.isText(r) {
			_, _ = r.Discard(len(e.mark)) // as above
			return bufio.NewReaderSize(&wideReader{wideEncoding: e, r: r}, inputBuffer)
		}
	}
	return r
}

// stickyReader repeats its first error. bufio.Reader.Peek reports an error only once, and the read
// that follows must see it too.
type stickyReader struct {
	r   io.Reader
	err error
}

func (s *stickyReader) Read(p []byte) (n int, err error) {
	if s.err == nil {
		n, s.err = s.r.Read(p)
	}
	return n, s.err
}

// startsWith peeks one byte at a time, so that a short line typed at a terminal is not held back.
func startsWith(r *bufio.Reader, prefix string) bool {
	for n := 1; n <= len(prefix); n++ {
		if head, err := r.Peek(n); err != nil || head[n-1] != prefix[n-1] {
			return false
		}
	}
	return true
}

func (e wideEncoding) unit(b []byte) rune {
	if len(e.mark) == 2 {
		return rune(e.order.Uint16(b))
	}
	return rune(e.order.Uint32(b))
}

// isText tells text from binary data that happens to begin like a byte order mark. Text has a line
// feed in this encoding, or else has a printable ASCII character and no byte that could end a line.
func (e wideEncoding) isText(r *bufio.Reader) bool {
	width, ascii := len(e.mark), false
	for end := 2 * width; ; end += width {
		head, err := r.Peek(end)
		if err != nil { // the end of the input or of the buffer
			return len(head) == width || ascii && len(head)%width == 0 && !slices.Contains(head, '\n')
		}
		c := e.unit(head[end-width:])
		if c == '\n' {
			return true
		}
		ascii = ascii || c >= ' ' && c <= '~'
	}
}

// wideReader converts its input to UTF-8. Malformed input is an error, never a replacement character.
type wideReader struct {
	wideEncoding
	r       *bufio.Reader
	pending []byte // converted, and not returned yet
	err     error
}

func (w *wideReader) Read(p []byte) (int, error) {
	for w.err == nil && len(w.pending) < len(p) && (len(w.pending) == 0 || w.r.Buffered() >= 4) {
		var c rune
		if c, w.err = w.readRune(); w.err == nil {
			w.pending = utf8.AppendRune(w.pending, c)
		}
	}
	if len(w.pending) == 0 {
		return 0, w.err
	}
	n := copy(p, w.pending)
	w.pending = w.pending[:copy(w.pending, w.pending[n:])]
	return n, nil
}

func (w *wideReader) readRune() (rune, error) {
	c, err := w.readUnit()
	if err != nil {
		return 0, err
	}
	if len(w.mark) == 2 && utf16.IsSurrogate(c) {
		low, err := w.readUnit()
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		if c = utf16.DecodeRune(c, low); c == utf8.RuneError {
			return 0, w.malformed()
		}
	}
	if !utf8.ValidRune(c) {
		return 0, w.malformed()
	}
	return c, nil
}

func (w *wideReader) readUnit() (rune, error) {
	b, err := w.r.Peek(len(w.mark))
	if errors.Is(err, io.EOF) && len(b) > 0 {
		return 0, w.malformed()
	} else if err != nil {
		return 0, err
	}
	c := w.unit(b)
	_, err = w.r.Discard(len(b))
	return c, err
}

var errNeedsRaw = errors.New("use --raw to send its bytes unchanged")

func (w *wideReader) malformed() error {
	return fmt.Errorf("the input begins with the byte order mark of %s but is not valid %[1]s; %w", w.name, errNeedsRaw)
}
