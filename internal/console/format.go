package console

import (
	"html/template"
	"reflect"
	"strconv"
	"strings"
	"time"

	"ottla/internal/admin"
	"ottla/protocol"
)

// templateFuncs returns the functions that templates may call. Numbers may be of any numeric type,
// or pointers to one.
func templateFuncs() template.FuncMap {
	return template.FuncMap{
		"name":     protocol.Printable, // for every name that a client chose
		"link":     link,
		"advise":   actionLinks.advise,
		"icon":     icon,
		"asset":    assetURL,
		"list":     func(items ...any) []any { return items },
		"count":    func(n any) string { return formatCount(integer(n)) },
		"bytes":    func(n any) string { return formatBytes(number(n)) },
		"plural":   func(n any, noun string) string { return plural(integer(n), noun) },
		"duration": formatDuration,
		"seconds":  func(n any) string { return formatDuration(time.Duration(number(n) * float64(time.Second))) },
		"time":     formatTime,
		"ids":      formatIDs,
	}
}

func number(n any) float64 {
	return reflect.Indirect(reflect.ValueOf(n)).Convert(reflect.TypeFor[float64]()).Float()
}

func integer(n any) int64 {
	return reflect.Indirect(reflect.ValueOf(n)).Convert(reflect.TypeFor[int64]()).Int()
}

// formatCount writes 1234567 as "1,234,567".
func formatCount(n int64) string {
	s := strconv.FormatInt(n, 10)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// plural writes "1 topic" or "2 topics".
func plural(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return formatCount(n) + " " + noun
}

// formatBytes writes 1536 as "1.5 KiB".
func formatBytes(n float64) string {
	unit := "B"
	for _, larger := range []string{"KiB", "MiB", "GiB", "TiB", "PiB", "EiB"} {
		if n < 1024 {
			break
		}
		n, unit = n/1024, larger
	}
	return formatShort(n) + " " + unit
}

// formatShort keeps one decimal of a number below 100.
func formatShort(n float64) string {
	if n >= 100 {
		return strconv.FormatFloat(n, 'f', 0, 64)
	}
	return strings.TrimSuffix(strconv.FormatFloat(n, 'f', 1, 64), ".0")
}

// formatDuration writes a duration in its largest unit: "250 ms", "1.5 h", "7 d".
func formatDuration(d time.Duration) string {
	for _, unit := range []struct {
		size time.Duration
		name string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "min"}, {time.Second, "s"}} {
		if d >= unit.size {
			return formatShort(float64(d)/float64(unit.size)) + " " + unit.name
		}
	}
	if d <= 0 {
		return "0 s"
	}
	return formatShort(float64(d)/float64(time.Millisecond)) + " ms"
}

// formatTime writes a time in UTC, so that a shared link reads the same everywhere.
func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// formatIDs writes "1, 2, 3".
func formatIDs(ids []int32) string {
	return admin.JoinIDs(ids, ", ")
}
