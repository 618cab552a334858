package search

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"slices"
	"unicode"
	"unicode/utf8"

	"ottla/internal/base/lazy"
)

// Text is a text to find in any case. In JSON, it is also found whatever the spacing and the escapes are, so that
// a piece of a document matches as any tool displays it. The zero value is empty.
type Text struct {
	lower              []byte
	compact, unescaped []byte // lower without JSON's spacing; the same with its escapes decoded
	hasPunctuation     bool   // unescaped has
	isPlain            bool   // all three are equal
}

// NewText prepares a search for text.
func NewText(text string) Text {
	lower := bytes.ToLower([]byte(text))
	t := Text{lower: lower, compact: compact(slices.Clone(lower))}
	t.unescaped = compact(bytes.ToLower(unescape([]byte(text))))
	t.hasPunctuation = bytes.ContainsAny(t.unescaped, punctuation)
	t.isPlain = bytes.Equal(lower, t.compact) && bytes.Equal(lower, t.unescaped)
	return t
}

// IsEmpty reports whether there is nothing to search for.
func (t Text) IsEmpty() bool { return len(t.lower) == 0 }

// In reports whether content has the text.
func (t Text) In(content []byte) bool {
	if len(content) == 0 {
		return t.IsEmpty()
	}
	var buffer [1024]byte
	lower := toLower(buffer[:], content)
	if bytes.Contains(lower, t.lower) {
		return true
	}
	hasEscape := bytes.IndexByte(content, '\\') >= 0
	if !hasEscape && t.isPlain && !t.hasPunctuation {
		return false
	}
	start := bytes.TrimLeft(content, "\ufeff"+space)
	if isJSON := len(start) > 0 && bytes.ContainsAny(start[:1], `{["`); !isJSON {
		return false
	}
	if hasEscape {
		lower = toLower(lower, unescape(content))
	}
	if t.hasPunctuation {
		lower = compact(lower)
	}
	return bytes.Contains(lower, t.compact) || bytes.Contains(lower, t.unescaped)
}

// toLower is bytes.ToLower into a buffer, if that is large enough. It takes ASCII 16 bytes at a time.
func toLower(buffer, text []byte) []byte {
	dst := slices.Grow(buffer[:0], len(text))[:len(text)]
	for room := dst; len(text) >= 16 && len(room) >= 16; text, room = text[16:], room[16:] {
		a, b := binary.LittleEndian.Uint64(text), binary.LittleEndian.Uint64(text[8:])
		if (a|b)&(0x80*eachByte) != 0 {
			break
		}
		binary.LittleEndian.PutUint64(room, lowerASCII(a))
		binary.LittleEndian.PutUint64(room[8:], lowerASCII(b))
	}
	dst = dst[:len(dst)-len(text)]
	for _, r := range string(text) {
		dst = utf8.AppendRune(dst, unicode.ToLower(r))
	}
	return dst
}

const eachByte = 0x0101010101010101

// lowerASCII lowers eight characters. The sums set a byte's top bit from 'A' on, and after 'Z'.
func lowerASCII(word uint64) uint64 {
	isUpper := ((word + (0x80-'A')*eachByte) ^ (word + (0x80-'Z'-1)*eachByte)) & (0x80 * eachByte)
	return word | isUpper>>2
}

const punctuation = "{}[]:,"

// compact drops the white space around JSON's punctuation, in place. It does so within strings too, because a piece of
// a document does not tell where they begin.
func compact(text []byte) []byte {
	out := text[:0]
	afterPunctuation := false
	for _, c := range text {
		switch c {
		case '{', '}', '[', ']', ':', ',':
			for len(out) > 0 && isSpace(out[len(out)-1]) {
				out = out[:len(out)-1]
			}
			out, afterPunctuation = append(out, c), true
		default:
			if !afterPunctuation || !isSpace(c) {
				out, afterPunctuation = append(out, c), false
			}
		}
	}
	return out
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

// escapes matches whole runs, which keeps the halves of a surrogate pair together.
var escapes = lazy.Regexp(`(?:\\(?:u[[:xdigit:]]{4}|["\\/bfnrt]))+`)

// unescape replaces JSON's escapes with the characters that they stand for.
func unescape(text []byte) []byte {
	if bytes.IndexByte(text, '\\') < 0 {
		return text
	}
	return escapes().ReplaceAllFunc(text, func(run []byte) []byte {
		var decoded string
		_ = json.Unmarshal(slices.Concat([]byte(`"`), run, []byte(`"`)), &decoded) // cannot fail: the escapes are valid
		return []byte(decoded)
	})
}
