//go:build faults

package faults

import (
	"fmt"
	"slices"
	"time"

	"ottla/integration/faults/history"
)

// heard is what one producer has sent, and what it was told.
type heard struct {
	mode
	ops    []*history.Op
	acked  int
	errors []string
}

// failed notes an error that a producer was told.
func (l *load) failed(producer uint32, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.heard[producer].errors = append(l.heard[producer].errors, err.Error())
}

// judgeRetries demands that no fault has reached an application through a client that retries.
func (l *load) judgeRetries() {
	l.rig.Helper()
	for producer, h := range l.heard {
		if h.idempotent {
			l.judgeErrors(producer)
		}
	}
}

// judgeErrors demands that a producer was told of no error so far.
func (l *load) judgeErrors(producer int) {
	l.rig.Helper()
	l.mu.Lock()
	errors := slices.Clone(l.heard[producer].errors)
	l.mu.Unlock()
	l.rig.hear(history.Verdict{Judge: "errors", Violations: len(errors), Witnesses: errors[:min(8, len(errors))]})
}

// waitAckedBy waits until one producer was acknowledged n more records.
func (l *load) waitAckedBy(producer, n int) error {
	acked := func() int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.heard[producer].acked
	}
	want := acked() + n
	return poll(fmt.Sprintf("%d acknowledgements for producer %d", n, producer), func() bool { return acked() >= want })
}

// silence is the longest time since a moment in which a producer heard of no record that it was acknowledged.
func (l *load) silence(producer int, since time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	last, most := int64(since.Sub(l.zero)), int64(0)
	var acked []int64
	for _, op := range l.heard[producer].ops {
		if op.Outcome == history.OK && op.Done > last {
			acked = append(acked, op.Done)
		}
	}
	slices.Sort(acked)
	for _, done := range acked {
		most, last = max(most, done-last), done
	}
	return time.Duration(most)
}

// ackedOf is how many records were acknowledged of those that were sent since a moment.
func (l *load) ackedOf(since time.Time) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range l.heard {
		for _, op := range h.ops {
			if op.Outcome == history.OK && op.Invoke > int64(since.Sub(l.zero)) {
				n++
			}
		}
	}
	return n
}

// partitionsWritten counts the partitions that have acknowledged a record which a producer sent since a moment.
func (l *load) partitionsWritten(producer int, since time.Time) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	written := map[int32]bool{}
	for _, op := range l.heard[producer].ops {
		if op.Outcome == history.OK && op.Invoke > int64(since.Sub(l.zero)) {
			written[op.Partition] = true
		}
	}
	return len(written)
}
