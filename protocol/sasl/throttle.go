package sasl

import (
	"cmp"
	"context"
	"hash/maphash"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	failureCost  = 100 * time.Millisecond // so a budget allows ten guesses a second
	failureBurst = 30 * failureCost       // failures that make no attempt wait
	maxQueueing  = 2 * time.Second        // an attempt that would wait longer is not checked at all
	maxSources   = 16384                  // entries of each table
	lentBudgets  = 4                      // of an address, for users who have not logged in from it

	// Above a debt of holdAbove, a SCRAM failure is answered holdFor after it is paid off. N clients that retry at
	// once then come back one at a time, and keep a debt of N*failureCost - holdFor: up to 70 stay within the burst.
	holdAbove = 10 * failureCost
	holdFor   = 4 * time.Second
	maxHold   = 8 * time.Second // within the 10 s that a login may take
)

// Throttle limits how fast an address can guess passwords. Delaying the failure alone would not:
// a client can open many connections and take silence for a refusal. So once a budget's burst is
// used up, every attempt waits for its turn before the password is checked.
//
// Three rules keep clients with an old password from slowing the others behind a shared address:
//   - A user who has logged in from the address has its own budget, and so do a few who have not.
//   - A wrong password that is sent again is no new guess.
//   - SCRAM does not show the password, so its failures are answered late, which slows a retry loop.
//
// No source waits longer than maxQueueing after its failures stop. The zero value is ready for use.
type Throttle struct {
	mu        sync.Mutex
	addresses map[netip.Addr]*addressBudgets
	users     map[source]*budget // those that have logged in
}

// source is an IPv4 address or an IPv6 /64 network, and a user.
type source struct {
	address netip.Addr
	user    string
}

// budget has the times at which failures are paid off. Repeats are limited too, because a check costs CPU time.
type budget struct {
	guesses, repeats time.Time
	wrong            [4]fingerprint // the latest first
}

// addressBudgets serves the users who have not logged in from an address.
type addressBudgets struct {
	shared budget
	lent   [lentBudgets]struct {
		user string
		budget
	}
}

// fingerprint stands for a user and a password. It is 0 if the mechanism does not show the password.
type fingerprint uint64

var fingerprintSeed = maphash.MakeSeed()

func fingerprintOf(user, password string) fingerprint {
	return fingerprint(maphash.Comparable(fingerprintSeed, [2]string{user, password}) | 1)
}

// turn is an attempt that has been charged.
type turn struct {
	budget  *budget
	paidOff *time.Time    // the field of budget that pays
	debt    time.Duration // including this attempt
}

// Attempt throttles a check that knows no user beforehand. The error is that of check or ctx, or a *Failure if the
// address has failed so often that check was not called.
func (t *Throttle) Attempt(ctx context.Context, from netip.AddrPort, check func() error) error {
	var cause error
	err := t.attempt(caller{from, waitOn(ctx)}, "", 0, func() *Failure {
		cause = check()
		if cause != nil {
			return failure(InvalidCredentials, "", "%v", cause)
		}
		return nil
	})
	return cmp.Or(cause, err)
}

// attempt calls check when it is the caller's turn, and charges the caller if check fails.
func (t *Throttle) attempt(c caller, user string, password fingerprint, check func() *Failure) error {
	from := source{c.from.Addr().Unmap().WithZone(""), shorten(user)}
	if from.address.Is6() {
		from.address = netip.PrefixFrom(from.address, 64).Masked().Addr()
	}
	now := time.Now()
	turn := t.reserve(from, password, now)
	var f *Failure
	if delay := turn.debt - failureBurst; delay > maxQueueing {
		f = failure(Throttled, user, "too many failed logins from this address: the password was not checked")
		f.Code = nil
	} else {
		if err := c.wait.sleep(delay); err != nil {
			return err
		}
		f = check()
		if f == nil {
			t.succeeded(from, password, turn)
			return nil
		}
		t.failed(password, turn)
	}
	if password == 0 && turn.debt > holdAbove {
		f.holdUntil = now.Add(min(turn.debt+holdFor, maxHold))
	}
	return f
}

// reserve charges an attempt in advance, so that parallel attempts queue behind each other.
func (t *Throttle) reserve(from source, password fingerprint, now time.Time) turn {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := t.budgetOf(from, now)
	paidOff := &b.guesses
	if password != 0 && slices.Contains(b.wrong[:], password) {
		paidOff = &b.repeats
	}
	own := max(paidOff.Sub(now), 0) + failureCost
	// A repeat also waits for the guesses. Otherwise a guesser could try, at any rate, which wrong passwords others use.
	debt := max(own, b.guesses.Sub(now)+failureCost)
	if debt <= failureBurst+maxQueueing {
		*paidOff = now.Add(own)
	}
	return turn{b, paidOff, debt}
}

// budgetOf needs t.mu.
func (t *Throttle) budgetOf(from source, now time.Time) *budget {
	if t.users == nil {
		t.addresses, t.users = map[netip.Addr]*addressBudgets{}, map[source]*budget{}
	}
	if b := t.users[from]; b != nil {
		return b
	}
	a := t.addresses[from.address]
	if a == nil {
		a = new(addressBudgets)
		putBounded(t.addresses, from.address, a)
	}
	for i := range a.lent {
		if a.lent[i].user == from.user {
			return &a.lent[i].budget
		}
	}
	for i := range a.lent {
		if l := &a.lent[i]; !l.guesses.After(now) && !l.repeats.After(now) {
			// It starts with the shared debt, so that a guesser gains nothing by moving between the two.
			l.user, l.budget = strings.Clone(from.user), a.shared
			return &l.budget
		}
	}
	return &a.shared
}

// failed remembers a wrong password.
func (t *Throttle) failed(password fingerprint, turn turn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if wrong := turn.budget.wrong[:]; password != 0 && !slices.Contains(wrong, password) {
		copy(wrong[1:], wrong)
		wrong[0] = password
	}
}

// succeeded refunds an attempt and gives the user a budget of its own.
func (t *Throttle) succeeded(from source, password fingerprint, turn turn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	*turn.paidOff = turn.paidOff.Add(-failureCost)
	if i := slices.Index(turn.budget.wrong[:], password); i >= 0 { // it has become the right one
		turn.budget.wrong[i] = 0
	}
	if t.users[from] == nil {
		from.user = strings.Clone(from.user) // do not keep the client's whole message alive
		putBounded(t.users, from, new(budget))
	}
}

// putBounded adds an entry. A full table first loses one at random.
func putBounded[K comparable, V any](table map[K]V, key K, value V) {
	if len(table) >= maxSources {
		for victim := range table {
			delete(table, victim)
			break
		}
	}
	table[key] = value
}
