package jsonbytes

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"strconv"
	"time"
	"unicode/utf8"
)

// AppendCompact appends a JSON text without the space between its tokens. If the text is not JSON in UTF-8, it
// returns dst and false.
func AppendCompact(dst, text []byte) (_ []byte, ok bool) {
	s := scanner{text: text}
	if !s.whole() || !utf8.Valid(text) {
		return dst, false
	}
	start := len(dst)
	if !s.hasSpace {
		return escapeSeparators(append(dst, text...), start), true
	}
	for at := s.space(0); at < len(text); {
		end := at + 1
		if text[at] == '"' {
			end = s.string(at)
		}
		dst = append(dst, text[at:end]...)
		at = s.space(end)
	}
	return escapeSeparators(dst, start), true
}

// AppendString appends a JSON string, with U+FFFD for bytes that are not UTF-8.
func AppendString[T string | []byte](dst []byte, text T) []byte {
	start := len(dst)
	dst, _ = jsontext.AppendQuote(dst, text) // its only error says that it has replaced bytes
	return escapeSeparators(dst, start)
}

// escapeSeparators escapes U+2028 and U+2029 in the JSON from start on, because some readers split lines at them.
func escapeSeparators(dst []byte, start int) []byte {
	if !bytes.Contains(dst[start:], []byte("\u2028")[:2]) {
		return dst
	}
	quoted := bytes.ReplaceAll(dst[start:], []byte("\u2028"), []byte(`\u2028`))
	return append(dst[:start], bytes.ReplaceAll(quoted, []byte("\u2029"), []byte(`\u2029`))...)
}

// AppendBase64 appends what encoding/json makes of a byte slice.
func AppendBase64(dst, data []byte) []byte {
	if data == nil {
		return append(dst, "null"...)
	}
	return append(base64.StdEncoding.AppendEncode(append(dst, '"'), data), '"')
}

// AppendBytes appends a part of a record: null, a string if it is text, or else an object with its base64.
func AppendBytes(dst, data []byte, isText bool) []byte {
	switch {
	case data == nil:
		return append(dst, "null"...)
	case isText:
		return AppendString(dst, data)
	}
	return append(AppendBase64(append(dst, `{"base64":`...), data), '}')
}

// OpenRecord begins the object with which the CLI and the REST API show a record. Its key comes next.
func OpenRecord(dst []byte, topic string, partition int32, offset int64, timestamp time.Time) []byte {
	dst = AppendString(append(dst, `{"topic":`...), topic)
	dst = strconv.AppendInt(append(dst, `,"partition":`...), int64(partition), 10)
	dst = strconv.AppendInt(append(dst, `,"offset":`...), offset, 10)
	dst = timestamp.UTC().AppendFormat(append(dst, `,"timestamp":"`...), time.RFC3339Nano)
	return append(dst, `","key":`...)
}

// AppendHeaders appends the field "headers" to a record's object, if it has any. A key may come more than once.
func AppendHeaders[H ~struct {
	Key   string
	Value []byte
}](dst []byte, headers []H, isText func([]byte) bool) []byte {
	if len(headers) == 0 {
		return dst
	}
	dst = append(dst, `,"headers":[`...)
	for _, header := range headers {
		h := struct {
			Key   string
			Value []byte
		}(header)
		dst = AppendBytes(append(dst, `{"key":`...), []byte(h.Key), utf8.ValidString(h.Key))
		dst = AppendBytes(append(dst, `,"value":`...), h.Value, isText(h.Value))
		dst = append(dst, "},"...)
	}
	dst[len(dst)-1] = ']'
	return dst
}

// AppendField appends a string to an object that has a field already, unless the string is empty.
func AppendField(dst []byte, name, text string) []byte {
	if text == "" {
		return dst
	}
	return AppendString(append(AppendString(append(dst, ','), name), ':'), text)
}
