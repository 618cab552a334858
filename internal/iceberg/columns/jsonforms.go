package columns

import (
	"bytes"
	"encoding/json"
	"strings"
)

const (
	jsonSpace = " \t\r\n"
	anyKind   = "?" // that of null, where other keys of the same form have a value
)

// jsonForms finds the forms of keys that are JSON objects and are compared by their bytes. It allocates only if a key's
// form differs from that of the one before.
type jsonForms struct {
	outline, lastOutline []byte
	lastForm             string
}

// of returns a text like "plain JSON {id:number,site:string}", or "" if the key is no JSON object.
func (j *jsonForms) of(key []byte) string {
	members, isObject := bytes.CutPrefix(bytes.TrimLeft(key, jsonSpace), []byte("{"))
	if !isObject || !bytes.HasPrefix(bytes.TrimLeft(members, jsonSpace), []byte(`"`)) {
		return ""
	}
	j.outline = appendOutline(j.outline[:0], key)
	if bytes.Equal(j.outline, j.lastOutline) {
		return j.lastForm
	}
	if !json.Valid(key) {
		return ""
	}
	j.lastOutline = append(j.lastOutline[:0], j.outline...)
	j.lastForm = limitForm("plain JSON " + string(j.outline))
	return j.lastForm
}

// fillNulls replaces each anyKind in one form with what the other has there. It fails if they differ elsewhere.
func fillNulls(a, b string) (filled string, ok bool) {
	var text strings.Builder
	for a != "" && b != "" {
		if b[:1] == anyKind {
			a, b = b, a
		}
		size := 1
		if a[:1] == anyKind && b[:1] != anyKind {
			size = valueSize(b)
		} else if a[0] != b[0] {
			return "", false
		}
		text.WriteString(b[:size])
		a, b = a[1:], b[size:]
	}
	return text.String(), a == b
}

// valueSize returns the size of the member's value that an outline begins with.
func valueSize(outline string) int {
	depth := 0
	for i, r := range outline {
		switch {
		case depth == 0 && strings.ContainsRune(",}"+jsonSpace, r):
			return i
		case r == '{':
			depth++
		case r == '}':
			depth--
		}
	}
	return len(outline)
}

// appendOutline appends JSON with the kinds of its values in their place, and with empty arrays. It keeps the white
// space and the order of the members, because a change of those makes another key.
func appendOutline(b, text []byte) []byte {
	arrays := 0
	for len(text) > 0 {
		size, kind := nextToken(text)
		token := text[:size]
		text = text[size:]
		if token[0] == ']' {
			arrays--
		}
		switch {
		case arrays > 0:
		case kind == "":
			b = append(b, token...)
		case bytes.HasPrefix(bytes.TrimLeft(text, jsonSpace), []byte(":")):
			b = append(b, bytes.Trim(token, `"`)...)
		default:
			b = append(b, kind...)
		}
		if token[0] == '[' {
			arrays++
		}
	}
	return b
}

// nextToken returns the size of the first token of a text, which need not be valid. Punctuation and white space have
// no kind.
func nextToken(text []byte) (size int, kind string) {
	if text[0] == '"' {
		for size = 1; size < len(text) && text[size] != '"'; size++ {
			if text[size] == '\\' {
				size++
			}
		}
		return min(size+1, len(text)), "string"
	}
	size = bytes.IndexAny(text, "{}[]:,"+jsonSpace)
	if size < 0 {
		size = len(text)
	}
	switch {
	case size == 0:
		return 1, ""
	case text[0] == 't', text[0] == 'f':
		return size, "boolean"
	case text[0] == 'n':
		return size, anyKind
	}
	return size, "number"
}
