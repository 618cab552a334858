package config

import "sync/atomic"

// Read is one use of a config by a typed reader of Values. Describing a config is not a use.
type Read struct {
	Definition *Definition
	Value      string // in the definition's unit
	Source     Source
}

var observer atomic.Pointer[func(Read)]

// ObserveReads calls f for every Read in the process, on the reader's goroutine, until stop is
// called. There is one observer at a time. Tests use it to prove that a changed value reaches the
// code that acts on it.
func ObserveReads(f func(Read)) (stop func()) {
	observer.Store(&f)
	return func() { observer.Store(nil) }
}
