package sasl

import (
	"net/netip"
	"strings"
	"sync"
	"time"
)

const (
	failureCost  = 100 * time.Millisecond // so a source gets ten guesses a second
	failureBurst = 30 * failureCost       // failures that cost a source nothing
	maxQueueing  = 2 * time.Second        // an attempt that would wait longer is not checked at all
	maxSources   = 16384                  // entries of each table
)

// Throttle limits how fast an address can guess passwords. Delaying the failure alone would not:
// a client can open many connections and take silence for a refusal. So once an address has used
// up its burst, every attempt waits for its turn before the password is checked.
//
// A user who has logged in from an address before has a budget apart from that address's. A broken
// application behind a shared address therefore does not keep the other users out, and no source
// waits longer than maxQueueing after its failures stop. The zero value is ready for use.
type Throttle struct {
	mu sync.Mutex
	// Both tables hold the time at which a source's failures are paid off.
	addresses map[source]time.Time // user is ""
	users     map[source]time.Time // those that have logged in
}

// source is an IPv4 address or an IPv6 /64 network, and perhaps a user.
type source struct {
	address netip.Addr
	user    string
}

// attempt calls check when it is the caller's turn, and charges the caller if check fails.
func (t *Throttle) attempt(c caller, user string, check func() *Failure) error {
	from := source{c.from.Addr().Unmap().WithZone(""), shorten(user)}
	if from.address.Is6() {
		from.address = netip.PrefixFrom(from.address, 64).Masked().Addr()
	}
	delay, charged := t.reserve(from, time.Now())
	if delay > maxQueueing {
		f := failure(Throttled, user, "too many failed logins from this address: the password was not checked")
		f.Code = nil
		return f
	}
	if err := c.wait.sleep(delay); err != nil {
		return err
	}
	if f := check(); f != nil {
		return f
	}
	t.succeeded(from, charged)
	return nil
}

// reserve charges an attempt in advance, so that parallel attempts queue behind each other.
// It returns how long the attempt must wait, and which source pays.
func (t *Throttle) reserve(from source, now time.Time) (delay time.Duration, charged source) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.users == nil {
		t.addresses, t.users = map[source]time.Time{}, map[source]time.Time{}
	}
	if _, known := t.users[from]; !known {
		from.user = ""
	}
	table := t.tableOf(from)
	debt := max(table[from].Sub(now), 0) + failureCost
	if delay = debt - failureBurst; delay <= maxQueueing {
		putBounded(table, from, now.Add(debt))
	}
	return delay, from
}

// succeeded refunds an attempt and gives the user a budget of its own.
func (t *Throttle) succeeded(from, charged source) {
	t.mu.Lock()
	defer t.mu.Unlock()
	table := t.tableOf(charged)
	if paidOff, ok := table[charged]; ok {
		table[charged] = paidOff.Add(-failureCost)
	}
	if _, known := t.users[from]; !known {
		from.user = strings.Clone(from.user) // do not keep the client's whole message alive
		putBounded(t.users, from, time.Time{})
	}
}

func (t *Throttle) tableOf(s source) map[source]time.Time {
	if s.user == "" {
		return t.addresses
	}
	return t.users
}

// putBounded stores an entry. A full table first loses one at random.
func putBounded(table map[source]time.Time, key source, value time.Time) {
	if _, ok := table[key]; !ok && len(table) >= maxSources {
		for victim := range table {
			delete(table, victim)
			break
		}
	}
	table[key] = value
}
