package search

// Decoders write times, durations and UUIDs as strings, and so do the producers of plain JSON. This file compares
// those by their meaning, because one time has many spellings.

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"ottla/internal/base/lazy"
	"ottla/internal/base/phrase"
	"ottla/protocol/filter"
)

// orderOf is a filter.Field's OrderOf.
func (q *Query) orderOf(literal string) filter.Order {
	if isUUID(literal) {
		return orderBy(strings.ToLower(literal), strings.Compare, func(text string) (string, bool) {
			return strings.ToLower(text), isUUID(text)
		})
	}
	if clock, ok := timeOfDay(literal); ok {
		return orderBy(clock, time.Time.Compare, timeOfDay)
	}
	if instant, ok := unixTime(literal); ok { // it stays a number for a value that is one
		return orderBy(instant, time.Time.Compare, calendarTime)
	}
	if instant, ok := calendarTime(literal); ok {
		return orderBy(instant, time.Time.Compare, anyTime)
	}
	instant, err := phrase.ParseTimeInUTC(literal, q.now)
	if _, numberErr := strconv.ParseFloat(literal, 64); err != nil || numberErr == nil {
		return nil
	}
	asTime := orderBy(instant, time.Time.Compare, anyTime)
	length, err := phrase.ParseDuration(literal)
	if err != nil {
		return asTime
	}
	asDuration := orderBy(length, cmp.Compare, protobufDuration)
	return func(value []byte) (int, bool) { // '90m' is an age or a duration, as the value says
		if order, ok := asDuration(value); ok {
			return order, true
		}
		return asTime(value)
	}
}

func orderBy[T any](literal T, compare func(a, b T) int, parse func(string) (T, bool)) filter.Order {
	return func(text []byte) (int, bool) {
		const longest = 64 // of the values that any parse accepts
		if len(text) > longest {
			return 0, false
		}
		value, ok := parse(string(text))
		return compare(value, literal), ok
	}
}

var uuidPattern = lazy.Regexp(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

func isUUID(text string) bool { return len(text) == 36 && uuidPattern().MatchString(text) }

func anyTime(text string) (time.Time, bool) {
	if t, ok := unixTime(text); ok {
		return t, true
	}
	return calendarTime(text)
}

// unixTime reads seconds, milliseconds, microseconds or nanoseconds, which it tells apart by the number of digits.
func unixTime(text string) (time.Time, bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil:
	case n >= 1e18:
		return time.Unix(0, n), true
	case n >= 1e15 && n < 1e16:
		return time.UnixMicro(n), true
	case n >= 1e12 && n < 1e13:
		return time.UnixMilli(n), true
	case n >= 1e9 && n < 1e10:
		return time.Unix(n, 0), true
	}
	return time.Time{}, false
}

// calendarTime reads a date of any year, with or without a time. Without a zone it is in UTC.
func calendarTime(text string) (time.Time, bool) {
	if len(text) < len(time.DateOnly) || text[4] != '-' {
		return time.Time{}, false
	}
	return parseAny(strings.Replace(strings.TrimSuffix(text, " UTC"), " ", "T", 1), time.RFC3339, time.DateOnly,
		"2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05Z0700",
		"2006-01-02T15:04:05Z07")
}

func timeOfDay(text string) (time.Time, bool) { return parseAny(text, time.TimeOnly, "15:04") }

func parseAny(text string, layouts ...string) (time.Time, bool) {
	for _, layout := range layouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// protobufDuration reads seconds such as 1.5s.
func protobufDuration(text string) (time.Duration, bool) {
	d, err := time.ParseDuration(text)
	return d, err == nil && strings.Trim(text, "-.0123456789") == "s"
}
