package handlers

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxSummary is the length after which a summary takes no further fields.
const maxSummary = 1024

// summarize describes any request by its fields, such as "ElectionType=1 Topics=[{Topic=orders
// Partitions=[0 1]}]". It leaves out the fields that can hold a secret in Kafka's protocol: those
// of bytes, and those named Value.
func summarize(req kmsg.Request) string {
	var b strings.Builder
	summarizeFields(&b, reflect.ValueOf(req).Elem())
	return b.String()
}

func summarizeFields(b *strings.Builder, v reflect.Value) {
	separator := ""
	for field, value := range v.Fields() {
		switch field.Name {
		case "Version", "TimeoutMillis", "UnknownTags", "Value":
			continue
		}
		if field.IsExported() && field.Type != reflect.TypeFor[[]byte]() && b.Len() <= maxSummary {
			b.WriteString(separator + field.Name + "=")
			summarizeValue(b, value)
			separator = " "
		}
	}
}

func summarizeValue(b *strings.Builder, v reflect.Value) {
	switch kind := v.Kind(); {
	case (kind == reflect.Pointer || kind == reflect.Slice) && v.IsNil():
		b.WriteString("null")
	case kind == reflect.Pointer:
		summarizeValue(b, v.Elem())
	case kind == reflect.Struct:
		b.WriteByte('{')
		summarizeFields(b, v)
		b.WriteByte('}')
	case kind == reflect.Slice:
		b.WriteByte('[')
		for i := 0; i < v.Len() && b.Len() <= maxSummary; i++ {
			if i > 0 {
				b.WriteByte(' ')
			}
			summarizeValue(b, v.Index(i))
		}
		b.WriteByte(']')
	case kind == reflect.Array:
		fmt.Fprintf(b, "%x", v)
	default:
		fmt.Fprint(b, v)
	}
}

// firstErrorCode returns the first error code of a response that is not 0, at any depth.
func firstErrorCode(v reflect.Value) int16 {
	if code := v.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
		return int16(code.Int())
	}
	for _, list := range v.Fields() {
		if list.Kind() != reflect.Slice || list.Type().Elem().Kind() != reflect.Struct {
			continue
		}
		for i := range list.Len() {
			if code := firstErrorCode(list.Index(i)); code != 0 {
				return code
			}
		}
	}
	return 0
}

// anySucceeded reports whether a response has, at any depth, an item with the error code 0 that no
// error above it overrides.
func anySucceeded(v reflect.Value) bool {
	if code := v.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
		return false
	}
	for _, list := range v.Fields() {
		if list.Kind() != reflect.Slice || list.Type().Elem().Kind() != reflect.Struct {
			continue
		}
		for i := range list.Len() {
			item := list.Index(i)
			if code := item.FieldByName("ErrorCode"); code.IsValid() && code.Int() == 0 || anySucceeded(item) {
				return true
			}
		}
	}
	return false
}
