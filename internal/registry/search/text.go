package search

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Text is a text to find in any case. In JSON, it is also found whatever the spacing and the escapes are, so that
// a piece of a document matches as any tool displays it. The zero value is empty.
type Text struct {
	lower              []byte
	compact, unescaped []byte // lower without JSON's spacing; the same with its escapes decoded
}

// NewText prepares a search for text.
func NewText(text string) Text {
	lower := bytes.ToLower([]byte(text))
	return Text{lower, compact(lower), compact(bytes.ToLower(unescape([]byte(text))))}
}

// IsEmpty reports whether there is nothing to search for.
func (t Text) IsEmpty() bool { return len(t.lower) == 0 }

// In reports whether content has the text.
func (t Text) In(content []byte) bool {
	lower := bytes.ToLower(content)
	if bytes.Contains(lower, t.lower) {
		return true
	}
	start := bytes.TrimLeft(content, "\ufeff"+space)
	if isJSON := len(start) > 0 && bytes.ContainsAny(start[:1], `{["`); !isJSON {
		return false
	}
	if bytes.IndexByte(content, '\\') >= 0 {
		lower = bytes.ToLower(unescape(content))
	}
	if bytes.ContainsAny(t.unescaped, punctuation) {
		lower = compact(lower)
	}
	return bytes.Contains(lower, t.compact) || bytes.Contains(lower, t.unescaped)
}

const punctuation = "{}[]:,"

// compact drops the white space around JSON's punctuation. It does so within strings too, because a piece of a
// document does not tell where they begin.
func compact(text []byte) []byte {
	out := make([]byte, 0, len(text))
	afterPunctuation := false
	for _, c := range text {
		switch {
		case strings.IndexByte(punctuation, c) >= 0:
			out, afterPunctuation = append(bytes.TrimRight(out, space), c), true
		case !afterPunctuation || strings.IndexByte(space, c) < 0:
			out, afterPunctuation = append(out, c), false
		}
	}
	return out
}

// escapes matches whole runs, which keeps the halves of a surrogate pair together.
var escapes = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:\\(?:u[[:xdigit:]]{4}|["\\/bfnrt]))+`)
})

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
