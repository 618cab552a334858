package avro

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// errorAt returns an error for the byte at offset in text.
func errorAt(text string, offset int, format string, args ...any) error {
	before := text[:offset]
	line := 1 + strings.Count(before, "\n")
	column := 1 + utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
	return fmt.Errorf("line %d, column %d: %w", line, column, fmt.Errorf(format, args...))
}

// fieldError is a mistake inside a record. Its path grows as the callers return, so that a valid record
// pays nothing for it.
type fieldError struct {
	path  []string // innermost first
	cause error
}

func (e *fieldError) Error() string {
	var path strings.Builder
	for _, step := range slices.Backward(e.path) {
		path.WriteString(step)
	}
	return fmt.Sprintf("field %.300s: %v", strings.TrimPrefix(path.String(), "."), e.cause)
}

func (e *fieldError) Unwrap() error { return e.cause }

func inField(name string, err error) error { return within("."+name, err) }

func inItem(index int, err error) error { return within("["+strconv.Itoa(index)+"]", err) }

func inEntry(key string, err error) error { return within(fmt.Sprintf("[%.40q]", key), err) }

func within(step string, err error) error {
	e, ok := errors.AsType[*fieldError](err)
	if !ok {
		e = &fieldError{cause: err}
	}
	e.path = append(e.path, step)
	return e
}
