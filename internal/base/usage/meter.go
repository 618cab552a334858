package usage

import (
	"net/netip"
	"sync/atomic"
	"time"

	"ottla/internal/meta/report"
)

// Meter ties a connection to the account of its client. The zero value has no account. Any goroutine may
// call Account; the other methods belong to the connection's reader.
type Meter struct {
	// Produced says that the connection has sent a Produce request.
	Produced atomic.Bool

	account        atomic.Pointer[Account]
	user, clientID string
	retry          time.Duration // when a client without an account of its own asks again
}

// Account returns the connection's account, or nil before Resolve.
func (m *Meter) Account() *Account { return m.account.Load() }

// Current returns the connection's account if it is still the right one, and otherwise nil.
func (m *Meter) Current(now time.Time, user, clientID string) *Account {
	a := m.account.Load()
	if a == nil || a.evicted.Load() || m.user != user || m.clientID != clientID {
		return nil
	}
	if a == a.table.clients.others && a.table.since(now) >= m.retry {
		return nil
	}
	return a
}

// Resolve looks the account up. The first call counts the connection as a new one.
func (m *Meter) Resolve(t *Table, now time.Time, user, clientID string, address netip.Addr) *Account {
	a := t.Client(now, user, clientID, address)
	m.user, m.clientID = user, clientID
	// Space is made when a bucket begins. The busiest clients are the first to ask then, and so get it.
	m.retry = t.since(now).Truncate(bucketSpan) + bucketSpan
	before := m.account.Swap(a)
	if before == nil {
		a.Add(now, report.UsedConnections, 1)
	}
	before.addOpen(-1)
	a.addOpen(1)
	return a
}

// Close says that the connection has ended.
func (m *Meter) Close() { m.account.Load().addOpen(-1) }
