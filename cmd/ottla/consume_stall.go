package main

import (
	"context"
	"fmt"
	"io"
	"time"
)

// A consumer that gets no records looks for the reason after firstStallCheck, and again at each
// nextStallCheck.
const (
	firstStallCheck = 5 * time.Second
	nextStallCheck  = 30 * time.Second
)

// stallReporter tells the user when records exist and cannot be read. The Kafka client repeats such a
// fetch for ever and reports nothing.
type stallReporter struct {
	w     io.Writer
	due   time.Time
	shown string
}

func newStallReporter(w io.Writer) *stallReporter {
	return &stallReporter{w: w, due: time.Now().Add(firstStallCheck)}
}

// progressed notes that records have arrived.
func (s *stallReporter) progressed() { s.due = time.Now().Add(firstStallCheck) }

// check calls diagnose if it is due, and prints its error unless that was the last one printed.
func (s *stallReporter) check(ctx context.Context, diagnose func(context.Context) error) {
	if time.Now().Before(s.due) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*firstStallCheck)
	defer cancel()
	if err := diagnose(ctx); err == nil {
		s.shown = ""
	} else if err.Error() != s.shown {
		s.shown = err.Error()
		_, _ = fmt.Fprintf(s.w, "warning: %s; still trying\n", s.shown)
	}
	s.due = time.Now().Add(nextStallCheck)
}
