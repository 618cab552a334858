package store

import (
	"sync/atomic"
	"time"

	"ottla/group/runtime"
	"ottla/protocol"
)

// machine is the registry in one leadership. Requests read its state on their own goroutines, so a record
// reaches the state only once it is committed.
type machine struct {
	runtime.Plain
	state   *State
	active  *atomic.Pointer[machine] // the coordinator's
	writing chan struct{}            // a lock, held from a write's decision until it is committed or has failed

	loaded  bool
	pending []Change // of the write in flight
}

// Apply implements runtime.Machine.
func (m *machine) Apply(_ protocol.Offset, r runtime.Record) error {
	c, err := decode(r)
	switch {
	case err != nil:
	case m.loaded:
		m.pending = append(m.pending, c)
	default:
		m.state.Apply(c)
	}
	return err
}

// write returns the effects of a write, which call done once.
func (m *machine) write(records []runtime.Record, done func(error)) runtime.Effects {
	m.pending = nil
	return runtime.Effects{Records: records, Failed: done, Committed: func() {
		m.state.Apply(m.pending...)
		done(nil)
	}}
}

// Loaded implements runtime.Machine. The machine serves once all that it has replayed is committed.
func (m *machine) Loaded(time.Time) runtime.Effects {
	m.loaded = true
	return runtime.Effects{Committed: func() { m.active.Store(m) }}
}

// Close implements runtime.Machine.
func (m *machine) Close(error) { m.active.CompareAndSwap(m, nil) }

// Deadline implements runtime.Machine. Nothing in the registry expires.
func (m *machine) Deadline() time.Time { return time.Time{} }

// Expire implements runtime.Machine.
func (m *machine) Expire(time.Time) runtime.Effects { return runtime.Effects{} }
