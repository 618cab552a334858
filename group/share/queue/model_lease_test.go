package queue

// This file adds leases and purges to the histories of model_test.go.

import (
	"errors"
	"slices"
	"time"

	"ottla/group/share/state"
	"ottla/internal/meta/lease"
)

const leaseHolder = "lease"

// naiveLease is what the naive queue knows about the leases of a record.
type naiveLease struct {
	promisedUntil int64 // the end of a confirmed lease, which binds every leader
	firstLeasedMs int64
	changes       int // tells whether a confirmation is that of the latest change

	accepted  bool // this leader knows that a receipt has accepted it
	keepsKey  bool // that happened under key order, while another holder had it
	overtaken bool // that happened while a member's acknowledgement was being stored
	purged    bool
}

type leaseWorld struct {
	receipts []lease.Receipt
	awaited  map[uint64][]func(durable bool) // by the ID of a write
}

func (w *world) leasing() bool { return w.seed%2 == 1 }

func (w *world) await(write uint64, done func(durable bool)) {
	if write == 0 {
		done(true)
	} else {
		w.awaited[write] = append(w.awaited[write], done)
	}
}

func (w *world) inheritLeases() {
	w.awaited = map[uint64][]func(bool){}
	for _, r := range w.log {
		stored := w.store.offsets[r.Offset]
		r.accepted, r.overtaken, r.firstLeasedMs = stored.Lease == state.LeasedAccepted, false, stored.FirstLeasedMs
		r.keepsKey = r.keepsKey && r.accepted
		if stored.Lease != state.NotLeased && !w.store.over(r.Offset) {
			r.holder, r.lockUntil, r.retryAt = leaseHolder, stored.RetryAtMs, 0
			w.seen["inherited lease"]++
		}
	}
}

func (w *world) leaseStep() {
	switch n := w.rand.IntN(200); {
	case n == 0:
		w.purge()
	case n < 60:
		w.lease()
	case n < 120:
		w.completeWrite(w.oneIn(8))
	case len(w.receipts) > 0:
		recent := w.receipts[max(0, len(w.receipts)-12):]
		w.changeLease(lease.Change{
			Receipt: recent[w.rand.IntN(len(recent))], Action: lease.Action(w.rand.IntN(5)), Duration: w.duration(),
		})
	}
}

func (w *world) duration() time.Duration {
	return []time.Duration{0, time.Second, 4 * time.Second, time.Minute}[w.rand.IntN(4)]
}

func (w *world) lease() {
	d := lease.Demand{Duration: w.duration(), MaxRecords: 1 + w.rand.IntN(5), MaxBytes: 45, KeyRuns: w.oneIn(2)}
	w.m.Tick(w.now)
	leasable := w.m.Leasable()
	got, err := w.m.Reserve(w.now, d, true)
	w.logf("%+v reserves %v, %v", d, got, err)
	if len(got) > min(d.MaxRecords, 4) || leasable != (len(got) > 0) && !w.settings.Priority {
		w.fatalf("%d records, and leasable was %t", len(got), leasable)
	}
	w.checkReserved(got, d.KeyRuns)
	if w.oneIn(15) {
		w.unreserve(got)
		return
	}
	storedEnd := w.now + d.Duration.Milliseconds()
	w.await(w.m.StoreLeases(w.now, got), func(durable bool) {
		if !durable {
			w.unreserve(got)
			return
		}
		for _, g := range got {
			w.log[g.Offset].holder = ""
		}
		for _, g := range w.m.HandOut(w.now, got, d.Duration) {
			r := w.log[g.Offset]
			if r.confirmed || r.firstLeasedMs != 0 && r.firstLeasedMs != g.FirstLeasedMs {
				w.fatalf("%+v is handed out for %+v", g, *r)
			}
			r.holder, r.lockUntil = leaseHolder, w.now+d.Duration.Milliseconds()
			r.promisedUntil, r.firstLeasedMs = storedEnd, g.FirstLeasedMs
			w.receipts = append(w.receipts, g.Receipt)
		}
	})
}

func (w *world) checkReserved(got []lease.Record, keyRuns bool) {
	var run []*naiveRecord
	for _, g := range got {
		r := w.log[g.Offset]
		if fault := w.fault(r, g.DeliveryCount, run); fault != "" {
			w.fatalf("offset %d was reserved, but %s: %+v", r.Offset, fault, *r)
		}
		if w.fault(r, g.DeliveryCount, nil) != "" {
			w.seen["key run"]++
		}
		if keyRuns {
			run = append(run, r)
		}
		r.holder, r.lockUntil, r.count, r.retryAt = leaseHolder, Never, g.DeliveryCount, 0
	}
}

func (w *world) unreserve(records []lease.Record) {
	w.logf("unreserve %v", records)
	w.m.Unreserve(w.now, records, false)
	for _, g := range records {
		w.log[g.Offset].undeliver()
	}
}

func (r *naiveRecord) undeliver() {
	if r.holder, r.count = "", r.count-1; r.count == 0 {
		r.firstLeasedMs = 0
	}
}

func (w *world) changeLease(c lease.Change) {
	r := w.log[c.Offset]
	locked := r.holder != "" && w.now < r.lockUntil
	latest := r.count == c.DeliveryCount || c.Action == lease.Extend && !w.settings.KeyOrder
	held := locked && r.holder == leaseHolder && r.lockUntil != Never && latest
	write, err := w.m.ChangeLease(w.now, c)
	w.logf("action %d on %d#%d for %v: %v", c.Action, c.Offset, c.DeliveryCount, c.Duration, err)
	switch {
	case err != nil:
		if (held && !r.purged || c.Action == lease.Accept) && c.Incarnation == r.firstLeasedMs &&
			!(r.accepted && errors.Is(err, lease.ErrFinished)) {
			w.fatalf("the receipt is refused: %+v", *r)
		}
	case c.Action == lease.Accept || c.Action == lease.AcceptHeld:
		w.accepted(r, write, locked && !held)
	case locked && !held || !latest:
		w.fatalf("the receipt has changed another delivery: %+v", *r)
	default:
		w.rescheduled(r, write, c, held)
	}
}

func (w *world) accepted(r *naiveRecord, write uint64, heldByOther bool) {
	r.accepted, r.mayFinish, r.overtaken = true, true, r.overtaken || r.write != 0
	if r.keepsKey = heldByOther && w.settings.KeyOrder && !w.m.isFinished(r.Offset); heldByOther {
		w.seen["late accept"]++
	}
	if !heldByOther || !r.keepsKey && r.holder == leaseHolder {
		r.holder = ""
	}
	w.await(write, func(durable bool) {
		if durable && !w.store.over(r.Offset) && w.store.offsets[r.Offset].Lease != state.LeasedAccepted {
			w.fatalf("offset %d is confirmed but not stored", r.Offset)
		}
		r.confirmed = r.confirmed || durable
	})
}

func (w *world) rescheduled(r *naiveRecord, write uint64, c lease.Change, held bool) {
	r.holder, r.promisedUntil, r.retryAt = "", 0, 0
	r.changes++
	switch {
	case c.Action == lease.Return:
		r.undeliver()
		w.receipts = slices.DeleteFunc(w.receipts, func(other lease.Receipt) bool { return other == c.Receipt })
	case c.Action == lease.Release:
		r.retryAt = w.backoffEnd(r.count)
	case c.Duration > 0:
		if !held {
			w.seen["lease taken up again"]++
		}
		end, changes := w.now+c.Duration.Milliseconds(), r.changes
		r.holder, r.lockUntil = leaseHolder, end
		w.await(write, func(durable bool) {
			if durable && r.changes == changes {
				r.promisedUntil = max(r.promisedUntil, end)
			}
		})
	}
}

func (w *world) purge() {
	w.logf("purge to %d", w.end())
	w.seen["purge"]++
	purged := w.log
	for _, r := range purged {
		r.mayFinish = true
	}
	w.await(w.m.Purge(w.now), func(durable bool) {
		for _, r := range purged {
			r.purged, r.confirmed = true, r.confirmed || durable
		}
	})
}
