// Package charset turns bytes into UTF-8 text. A byte order mark says which charset they have, or else their
// sender does. The package guesses nothing from the content, and replaces no character.
package charset

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

var (
	// ErrInvalid is wrapped by the error for bytes that are not text in their charset.
	ErrInvalid = errors.New("the text is not valid")
	// ErrUnknown is wrapped by the error for a declared charset that has no decoder.
	ErrUnknown = errors.New("unknown charset")
)

// form is a charset, with the byte order mark that announced it.
type form struct {
	name, mark string
	encoding   encoding.Encoding
}

// UTF-32LE comes before UTF-16LE, whose mark is a prefix of its own.
var marked = []form{
	{"UTF-8", "\xef\xbb\xbf", unicode.UTF8},
	{"UTF-32LE", "\xff\xfe\x00\x00", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)},
	{"UTF-32BE", "\x00\x00\xfe\xff", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)},
	{"UTF-16LE", "\xff\xfe", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
	{"UTF-16BE", "\xfe\xff", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
}

// formOf reads a declared name as browsers do, except that they take ASCII for Windows-1252.
func formOf(head []byte, declared string) (form, error) {
	for _, f := range marked {
		if bytes.HasPrefix(head, []byte(f.mark)) {
			return f, nil
		}
	}
	name := strings.ToUpper(declared)
	if name == "" || name == "US-ASCII" || name == "ASCII" {
		return form{name: "UTF-8", encoding: unicode.UTF8}, nil
	}
	e, err := htmlindex.Get(name)
	if err != nil {
		return form{}, fmt.Errorf("%w %.40q; use UTF-8", ErrUnknown, declared)
	}
	return form{name: name, encoding: e}, nil
}

// Converts reports whether text that begins with head is in another charset than UTF-8. Decode may then return up to
// three bytes for each one.
func Converts(head []byte, declared string) bool {
	f, _ := formOf(head, declared) // an unknown charset is not UTF-8 either
	return f.encoding != unicode.UTF8
}

// Decode returns data as UTF-8 without a byte order mark, and copies nothing if it is UTF-8 already. That is also the
// charset of data that has no mark and declares none. With ErrInvalid, Decode returns the text before the mistake.
func Decode(data []byte, declared string) ([]byte, error) {
	f, err := formOf(data, declared)
	if err != nil {
		return nil, err
	}
	text := data[len(f.mark):]
	if f.encoding != unicode.UTF8 || !utf8.Valid(text) {
		text, _, err = transform.Bytes(f.newDecoder(), text)
	}
	if nul := bytes.IndexByte(text, 0); nul >= 0 {
		text = text[:nul]
		err = fmt.Errorf("%w: it has a NUL byte, as binary data or UTF-16 without a byte order mark does", ErrInvalid)
	}
	if err != nil {
		return text, fmt.Errorf("line %d: %w; save it as UTF-8", 1+bytes.Count(text, []byte("\n")), err)
	}
	return text, nil
}

// NewReader returns a stream that begins with a byte order mark as UTF-8 without the mark, and fails with ErrInvalid
// where it stops being such text. Any other stream passes unchanged, because nothing says that it is text.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, &byMark{}) }

// byMark differs from unicode.BOMOverride in that it knows UTF-32, and holds back no short line from a terminal.
type byMark struct{ chosen transform.Transformer }

func (b *byMark) Reset() { b.chosen = nil }

func (b *byMark) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	if b.chosen != nil {
		return b.chosen.Transform(dst, src, atEOF)
	}
	for _, f := range marked {
		if bytes.HasPrefix(src, []byte(f.mark)) {
			b.chosen = f.newDecoder()
			nDst, nSrc, err = b.chosen.Transform(dst, src[len(f.mark):], atEOF)
			return nDst, len(f.mark) + nSrc, err
		}
		if !atEOF && bytes.HasPrefix([]byte(f.mark), src) {
			return 0, 0, transform.ErrShortSrc
		}
	}
	b.chosen = transform.Nop
	return b.chosen.Transform(dst, src, atEOF)
}

// strictDecoder fails where a decoder of x/text writes U+FFFD in place of invalid input.
type strictDecoder struct {
	transform.Transformer
	form form
}

func (f form) newDecoder() strictDecoder {
	if f.encoding == unicode.UTF8 {
		return strictDecoder{encoding.UTF8Validator, f} // stops at once in a large binary body
	}
	return strictDecoder{f.encoding.NewDecoder(), f}
}

func (d strictDecoder) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = d.Transformer.Transform(dst, src, atEOF)
	invalid := errors.Is(err, encoding.ErrInvalidUTF8)
	if replacement := bytes.Index(dst[:nDst], []byte("\uFFFD")); replacement >= 0 {
		// A U+FFFD that the text itself has survives the way back.
		back, err := d.form.encoding.NewEncoder().Bytes(dst[:nDst])
		if err != nil || !bytes.Equal(back, src[:nSrc]) {
			nDst, invalid = replacement, true
		}
	}
	if invalid {
		err = fmt.Errorf("%w %s", ErrInvalid, d.form.name)
	}
	return nDst, nSrc, err
}
