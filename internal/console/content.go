package console

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// How much of a key or value is shown. The download has all of it.
const (
	previewBytes  = 200
	maxTextBytes  = 256 << 10
	maxHexBytes   = 32 << 10
	maxJSONTokens = 30_000
	maxJSONIndent = 32
)

// preview is the beginning of a key, value or header, on one line.
type preview struct {
	Text         string
	Null, Binary bool
	Format       string // that has decoded it, if one has
	TypeName     string // in its schema
	Reason       string // why it does not decode
}

func previewOf(b []byte, limit int) preview { return previewAs(b, limit, "") }

// previewAs chooses between text and hex by the bytes, unless view is one of the two.
func previewAs(b []byte, limit int, view string) preview {
	head := prefix(b, limit)
	p := preview{Null: b == nil, Binary: view == "hex" || view != "text" && isBinary(head)}
	if p.Binary {
		p.Text = fmt.Sprintf("% x", head)
	} else {
		p.Text = visible(head)
	}
	if len(head) < len(b) {
		p.Text += "…"
	}
	return p
}

// prefix returns at most limit bytes, without cutting through a UTF-8 character.
func prefix(b []byte, limit int) []byte {
	if len(b) <= limit {
		return b
	}
	end := limit
	for end > limit-utf8.UTFMax && !utf8.RuneStart(b[end]) {
		end--
	}
	return b[:end]
}

func isBinary(b []byte) bool {
	return !utf8.Valid(b) || bytes.ContainsFunc(b, func(r rune) bool { return r < '\t' })
}

// visible escapes invalid bytes and the characters that would be invisible or reorder the text.
func visible(b []byte) string {
	var out strings.Builder
	for len(b) > 0 {
		r, size := utf8.DecodeRune(b)
		switch {
		case r == '\n' || r == '\t' || r == '\r' || unicode.IsGraphic(r) && (r != utf8.RuneError || size > 1):
			out.WriteRune(r)
		case size == 1:
			fmt.Fprintf(&out, `\x%02x`, b[0])
		default:
			fmt.Fprintf(&out, `\u%04x`, r)
		}
		b = b[size:]
	}
	return out.String()
}

// content is a key or a value in one of the views text, json and hex.
type content struct {
	Part        string // "key" or "value"
	View        string
	Null, JSON  bool // JSON: it can be shown in that view
	Size, Shown int  // bytes
	Tokens      []textToken
}

// textToken is a piece of text with a CSS class, or without.
type textToken struct{ Class, Text string }

// contentOf chooses the view by the bytes, unless view names one that can show them.
func contentOf(part string, b []byte, view string) content {
	c := content{Part: part, View: view, Null: b == nil, Size: len(b), Shown: len(b)}
	if len(b) <= maxTextBytes && json.Valid(b) {
		c.Tokens = indentJSON(b)
		c.JSON = c.Tokens != nil
	}
	switch head := prefix(b, maxTextBytes); {
	case view != "text" && view != "hex" && c.JSON:
		c.View = "json"
	case view == "hex" || view != "text" && isBinary(head):
		c.View, c.Shown = "hex", min(len(b), maxHexBytes)
		c.Tokens = []textToken{{Text: hex.Dump(b[:c.Shown])}}
	default:
		c.View, c.Shown, c.Tokens = "text", len(head), []textToken{{Text: visible(head)}}
	}
	return c
}

// shownPart is a key or a value on the page of its record.
type shownPart struct {
	content // of the decoded text, if there is one
	decoded
	Bytes int            // as stored
	Views []recordFormat // that suit the bytes
	Asked string         // the name of the current view
}

// partOf shows a key or value in the format asked. automatic is the same part in the automatic format.
func partOf(part, asked string, d, automatic decoded) shownPart {
	p := shownPart{content: contentOf(part, d.raw, asked), decoded: d, Bytes: len(d.raw)}
	if automatic.text != nil {
		p.Views = append(p.Views, recordFormat{"", "Decoded"})
	}
	for _, f := range []recordFormat{{"int", "Integer"}, {"float", "Float"}, {"uuid", "UUID"}} {
		scalar := decodeScalar(d.raw, f.Name)
		if scalar.err == nil && (f.Name == asked ||
			isBinary(d.raw) && automatic.Schema.JSON == nil && scalar.Format != automatic.Format) {
			p.Views = append(p.Views, f)
		}
	}
	if p.Views = append(p.Views, recordFormat{"text", "Text"}); p.JSON && automatic.text == nil {
		p.Views = append(p.Views, recordFormat{"json", "JSON"})
	}
	p.Views, p.Asked = append(p.Views, recordFormat{"hex", "Hex"}), p.View
	if d.text != nil {
		p.content, p.Asked = contentOf(part, d.text, ""), ""
		if asked == "int" || asked == "float" || asked == "uuid" {
			p.Asked = asked
		}
	}
	return p
}

// indentJSON lays out valid JSON, keeping its numbers, escapes and order as they are. It returns nil
// for a document with too many tokens.
func indentJSON(b []byte) (tokens []textToken) {
	const space = " \t\r\n"
	depth := 0
	newline := func() string { return "\n" + strings.Repeat("  ", min(depth, maxJSONIndent)) }
	for b = bytes.Trim(b, space); len(b) > 0; {
		token, size := textToken{Text: string(b[:1])}, 1
		switch b[0] {
		case '{', '[':
			if rest := bytes.TrimLeft(b[1:], space); rest[0] == '}' || rest[0] == ']' {
				token.Text, size = token.Text+string(rest[:1]), len(b)-len(rest)+1
			} else {
				depth++
				token.Text += newline()
			}
		case '}', ']':
			depth--
			token.Text = newline() + token.Text
		case ',':
			token.Text += newline()
		case ':':
			token.Text += " "
		case '"':
			for ; b[size] != '"'; size++ {
				if b[size] == '\\' {
					size++
				}
			}
			size++
			token = textToken{"json-string", visible(b[:size])}
			if bytes.HasPrefix(bytes.TrimLeft(b[size:], space), []byte(":")) {
				token.Class = "json-key"
			}
		default:
			if size = bytes.IndexAny(b, ",]}"+space); size < 0 {
				size = len(b)
			}
			token = textToken{"json-literal", string(b[:size])}
		}
		if tokens, b = append(tokens, token), bytes.TrimLeft(b[size:], space); len(tokens) > maxJSONTokens {
			return nil
		}
	}
	return tokens
}
