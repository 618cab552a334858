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

// text is a JSON string that is never altered silently. encoding/json replaces an unpaired surrogate with U+FFFD;
// a text that had one fails isText.
type text []byte

func (t text) MarshalText() ([]byte, error) { return t, nil }

func (t *text) UnmarshalJSONFrom(d *jsontext.Decoder) error { return jsonfield.Read(d, t.unmarshal) }

func (t *text) unmarshal(raw []byte) error {
	if raw[0] != '"' {
		*t = text{}
		return json.Unmarshal(raw, new(string)) // names the wrong type
	}
	if bytes.IndexByte(raw, '\\') < 0 { // several times faster than AppendUnquote
		*t = bytes.Clone(raw[1 : len(raw)-1])
		return nil
	}
	unquoted, err := jsontext.AppendUnquote(nil, raw)
	if err != nil { // the decoder has checked all else
		unquoted = append(unquoted, 0xff)
	}
	*t = unquoted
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
