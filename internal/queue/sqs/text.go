package sqs

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"ottla/internal/base/jsonfield"
	"ottla/internal/queue/sqs/api"
)

const textRule = "SQS allows only #x9, #xA, #xD, #x20 to #xD7FF, #xE000 to #xFFFD and #x10000 to #x10FFFF"

// isText reports whether SQS can carry these bytes as text. They are the characters that XML allows.
func isText(b []byte) bool {
	for _, c := range b {
		if c < ' ' && c != '\t' && c != '\n' && c != '\r' {
			return false
		}
	}
	return utf8.Valid(b) && !bytes.Contains(b, []byte("\ufffe")) && !bytes.Contains(b, []byte("\uffff"))
}

// text is a JSON string that is never altered silently. encoding/json replaces invalid UTF-8 and unpaired surrogates
// with U+FFFD; a text that had one fails isText.
type text []byte

func (t text) MarshalText() ([]byte, error) { return t, nil }

func (t *text) UnmarshalJSONFrom(d *jsontext.Decoder) error { return jsonfield.Read(d, t.unmarshal) }

func (t *text) unmarshal(raw []byte) error {
	if raw[0] == '"' && bytes.IndexByte(raw, '\\') < 0 {
		*t = bytes.Clone(raw[1 : len(raw)-1])
		return nil
	}
	var s string
	if err := json.Unmarshal(raw, &s); err != nil {
		return err
	}
	*t = text(s)
	if decoded := strings.Count(s, "\ufffd"); decoded > 0 {
		escapes := bytes.ToLower(bytes.ReplaceAll(raw, []byte(`\\`), nil))
		if decoded > bytes.Count(raw, []byte("\ufffd"))+bytes.Count(escapes, []byte(`\ufffd`)) {
			*t = append(*t, 0xff)
		}
	}
	return nil
}

func isAlphanumeric(c rune) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
}

// checkToken checks an optional group, deduplication or attempt id.
func checkToken(parameter string, value *string) error {
	foreign := func(c rune) bool { return c <= ' ' || c > '~' }
	if value != nil && (*value == "" || len(*value) > 128 || strings.ContainsFunc(*value, foreign)) {
		return api.Invalid(parameter, *value,
			parameter+" can only include alphanumeric and punctuation characters. 1 to 128 in length")
	}
	return nil
}

// seconds returns an optional parameter that counts from 0 to limit.
func seconds(parameter string, value *int64, fallback, limit time.Duration) (time.Duration, error) {
	switch most := int64(limit / time.Second); {
	case value == nil:
		return fallback, nil
	case *value < 0 || *value > most:
		return 0, api.Invalid(parameter, *value, fmt.Sprintf("Must be >= 0 and <= %d, if provided", most))
	}
	return time.Duration(*value) * time.Second, nil
}
