package observer

import (
	"sync"
	"time"

	"ottla/controller/quorum"
)

// contactWatch decides whether the observer is in contact with the quorum's leader. A member serves
// fetches only while it hears from a leader, so every answered fetch proves contact. Contact counts
// as lost once a fetch has failed and no member has answered another one within the grace period.
type contactWatch struct {
	grace time.Duration

	mu       sync.Mutex
	reporter quorum.ContactReporter
	pending  *time.Timer // runs from the first failure; nil while fetches are answered
}

// newContactWatch leaves time to dial another member and for that member to hold a fetch.
func newContactWatch(o *Options) *contactWatch {
	return &contactWatch{grace: o.Wait + maxRest, reporter: quorum.ContactReporter{Logger: o.Logger, Metrics: o.Metrics}}
}

// searching starts the grace period, unless it has started already.
func (w *contactWatch) searching() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pending != nil {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(w.grace, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.pending == timer {
			w.reporter.Absent()
		}
	})
	w.pending = timer
}

// answered records that a member has answered a fetch.
func (w *contactWatch) answered() {
	w.stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reporter.Present()
}

// stop ends the grace period without a report.
func (w *contactWatch) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pending != nil {
		w.pending.Stop()
		w.pending = nil
	}
}
