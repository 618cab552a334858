package delivery

// This file makes the users of leases wait: for a partition's state, and for records.

import (
	"cmp"
	"container/list"
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/async"
	"ottla/protocol"
)

const (
	// offerTime is how long the other waiters sleep on after a caller of AwaitReady was woken. Its call of
	// Lease may come from another node, and would always lose against a parked fetch.
	offerTime = 20 * time.Millisecond
	// stateWait is how long a change waits for its partition to be loaded and confirmed.
	stateWait = 5 * time.Second
)

var (
	errStateUnavailable = protocol.Errorf(kerr.CoordinatorNotAvailable,
		"The share coordinator has not confirmed the state of the queue yet.")
	errNoState = protocol.Errorf(kerr.LeaderNotAvailable,
		"The queue has no state for this partition: the partition is new, or the queue was deleted.")
)

// leaseWaiting is a partition's side of the calls of lease.Leader. The partition's lock guards it.
type leaseWaiting struct {
	claimed atomic.Bool // see Options.Claim; it needs no lock

	waiters   list.List   // the wakeUp of each call of AwaitReady, next in turn first
	offer     *time.Timer // runs from the wake-up of a waiter to the next call of Lease
	goFirst   bool        // a member has had records since the last offer
	askedAt   time.Time
	readErr   error // pauses leases
	stateless bool  // the load failed because the coordinator has no state
}

func (l *leaseWaiting) wakeAll() {
	for e := l.waiters.Front(); e != nil; e = e.Next() {
		e.Value.(wakeUp).Wake()
	}
}

// idleMs returns sharestatus.Partition.LeaseIdleMs.
func (l *leaseWaiting) idleMs() *int64 {
	switch {
	case l.waiters.Len() > 0:
		return new(int64)
	case l.askedAt.IsZero():
		return nil
	}
	return new(time.Since(l.askedAt).Milliseconds())
}

// wakeUp is a purgatory.Waker for a goroutine that waits.
type wakeUp chan struct{}

func newWakeUp() wakeUp { return make(wakeUp, 1) }

func (w wakeUp) Wake() { async.Signal(w) }

// leasePartition is Manager.partition for a caller that wants records, and gives it the scheduler.
func (m *Manager) leasePartition(group string, id protocol.TopicIDPartition) (*partition, error) {
	p, err := m.partition(group, id)
	if err == nil {
		p.configs.leasing.Store(true)
	}
	return p, err
}

// leaseError returns why the partition was dropped, or nil. The caller holds mu.
func (p *partition) leaseError() error {
	if p.leases.stateless {
		return errNoState
	}
	return p.err
}

func (p *partition) leasesPaused() bool { return p.tiered.paused || p.leases.readErr != nil }

// readyForLeases reports whether the partition is loaded and was confirmed recently, at or after a tick.
// If not, it wakes the stalled when that may have changed. No writes pile up while the coordinator is away.
// The caller holds mu.
func (p *partition) readyForLeases(now time.Time, tick uint64) bool {
	if p.usedAt = now; !p.refresh(now) {
		return false
	}
	p.settle(now)
	if now.Sub(p.confirmedAt) > deliveryLease || p.confirmed < tick {
		p.confirm(now)
		return false
	}
	return true
}

func (p *partition) stopStalling(w wakeUp) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unstall(w)
}

// awaitPartition returns a partition once it is readyForLeases.
func (m *Manager) awaitPartition(ctx context.Context, group string, id protocol.TopicIDPartition) (*partition, error) {
	for deadline := time.Now().Add(stateWait); ; {
		p, err := m.partition(group, id)
		if err == nil {
			err = p.awaitState(ctx, deadline, 0)
		}
		if err != errUnloaded {
			return p, err
		}
	}
}

func (p *partition) awaitState(ctx context.Context, deadline time.Time, tick uint64) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for err == nil && !p.readyForLeases(time.Now(), tick) {
		if p.err != nil {
			return p.leaseError()
		}
		woken := newWakeUp()
		p.stall(woken)
		p.mu.Unlock()
		select {
		case <-woken:
		case <-time.After(time.Until(deadline)):
			err = errStateUnavailable
		case <-ctx.Done():
			err = ctx.Err()
		}
		p.mu.Lock()
		p.unstall(woken)
	}
	return err
}

// AwaitReady implements lease.Leader. It fails only if all of the partitions do.
func (m *Manager) AwaitReady(ctx context.Context, group string, partitions []protocol.TopicIDPartition) error {
	if err := m.checkLeases(); err != nil {
		return err
	}
	for {
		if err := m.awaitRecords(ctx, group, partitions); err != errUnloaded {
			return err
		}
	}
}

// awaitRecords returns errUnloaded when the partitions should be looked up again.
func (m *Manager) awaitRecords(ctx context.Context, group string, ids []protocol.TopicIDPartition) error {
	var (
		woken      = newWakeUp()
		partitions []*partition
		failure    error
		retry      <-chan time.Time
	)
	for _, id := range ids {
		if p, err := m.leasePartition(group, id); err != nil {
			failure = err
		} else {
			partitions = append(partitions, p)
			defer p.removeWaiter(p.addWaiter(woken))
		}
	}
	for ctx.Err() == nil {
		healthy := false
		for _, p := range partitions {
			ready, err := p.leasable()
			if ready || err == errUnloaded {
				return err
			}
			healthy, failure = healthy || err == nil, cmp.Or(failure, err)
		}
		if failure != nil && !healthy {
			return failure
		}
		if failure != nil && retry == nil {
			retry = time.After(failurePause)
		}
		select {
		case <-woken:
		case <-retry:
			return errUnloaded
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (p *partition) addWaiter(w wakeUp) *list.Element {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leases.waiters.PushBack(w)
}

func (p *partition) removeWaiter(e *list.Element) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leases.waiters.Remove(e)
	now := time.Now()
	p.usedAt, p.leases.askedAt = now, now
}

func (p *partition) leasable() (bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if !p.refresh(now) {
		return false, p.leaseError()
	}
	p.settle(now)
	return !p.leasesPaused() && p.machine.Leasable(), nil
}

// offerLeases wakes the next caller of AwaitReady if there is a record for it. The caller holds mu, and there
// is a machine.
func (p *partition) offerLeases() {
	l := &p.leases
	next := l.waiters.Front()
	if next == nil || l.offer != nil || p.leasesPaused() || !p.machine.Leasable() {
		return
	}
	l.waiters.MoveToBack(next)
	next.Value.(wakeUp).Wake()
	var offer *time.Timer
	offer = time.AfterFunc(offerTime, func() {
		p.update(func(int64) {
			if l.offer == offer {
				l.offer = nil
			}
		})
	})
	l.offer, l.goFirst = offer, false
}

// endOffer passes the turn on after a call of Lease. The caller holds mu, and there is a machine.
func (p *partition) endOffer() {
	if l := &p.leases; l.offer != nil {
		l.offer.Stop()
		l.offer = nil
		p.wakeNext()
	}
}
