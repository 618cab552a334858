package quota

import (
	"crypto/sha256"
	"net/netip"
	"sync"
	"time"
)

// Keeper remembers what clients have used of one broker lately. Whoever has no quota is not remembered.
type Keeper struct {
	windows Windows

	mu    sync.Mutex
	used  map[account]*rate
	swept time.Time
}

// account is a kind of use by those who share a quota.
type account struct {
	kind Kind
	by   Entity
	// overflow marks the one account of a user's client ids, or of all addresses, that came beyond maxAccounts.
	overflow bool
	team     string // if it is set, by is empty
}

// Clients choose their ids, so the accounts are bounded, at about 800 bytes each.
const (
	maxAccounts = 100_000
	maxKeptName = 256 // a longer client id is replaced by its hash
)

// NewKeeper returns a keeper that remembers as much as w says.
func NewKeeper(w Windows) *Keeper { return &Keeper{windows: w, used: map[account]*rate{}} }

// Use notes what a client has used, and returns how long it has to wait until that is within its quota: 0 if it is.
func (k *Keeper) Use(t *Table, kind Kind, user, clientID string, amount float64, now time.Time) time.Duration {
	limit, by, ok := t.Client(kind, user, clientID)
	if !ok {
		return 0
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	r := k.account(account{kind: kind, by: by}, user, now)
	r.use(amount, now, k.windows)
	used, over := r.recent(now, k.windows)
	return wait(used, limit, over)
}

// UseForTeam is Use for all clients of a team's topics together, under the team's limit.
func (k *Keeper) UseForTeam(kind Kind, team string, limit, amount float64, now time.Time) time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	r := k.account(account{kind: kind, team: team}, "", now)
	r.use(amount, now, k.windows)
	used, over := r.recent(now, k.windows)
	return wait(used, limit, over)
}

// Work is Use for the time that a client's requests take. A percentage is one of a processor, and nobody waits longer than a sample.
func (k *Keeper) Work(t *Table, user, clientID string, took time.Duration, now time.Time) time.Duration {
	return min(k.Use(t, RequestPercentage, user, clientID, 100*took.Seconds(), now), k.windows.Length)
}

// Ask is Use for what can be denied: who is beyond its quota already is given nothing, and nothing is noted. Whoever is within it is given any amount, and waits after that. (Kafka denies what would go beyond the quota: then
// there are records that are too large for a client to be ever read, and one that asks for much at a time gets half its quota.)
func (k *Keeper) Ask(t *Table, kind Kind, user, clientID string, amount float64, now time.Time) (wait time.Duration, denied bool) {
	limit, by, ok := t.Client(kind, user, clientID)
	if !ok {
		return 0, false
	}
	return k.ask(account{kind: kind, by: by}, user, limit, amount, 0, now)
}

// Connect asks for a connection from an address. One that would be beyond the quota is denied: then it is how long to wait, no longer than a sample as in Kafka.
func (k *Keeper) Connect(t *Table, ip netip.Addr, now time.Time) time.Duration {
	limit, ok := t.Address(ip)
	if !ok {
		return 0
	}
	a := account{kind: ConnectionCreations, by: Entity{IP: Named(ip.Unmap().String())}}
	wait, denied := k.ask(a, "", limit, 1, 1, now)
	if !denied {
		return 0
	}
	return min(wait, k.windows.Length)
}

// ask denies the amount if what was used, and this much of it, is beyond the limit.
func (k *Keeper) ask(a account, user string, limit, amount, foreseen float64, now time.Time) (time.Duration, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	r := k.account(a, user, now)
	used, over := r.recent(now, k.windows)
	if d := wait(used+foreseen, limit, over); d > 0 {
		return d, true
	}
	r.use(amount, now, k.windows)
	return wait(used+amount, limit, over), false
}

// Most is what a client may use in the time that is remembered, and should be given at once at most; false: it has no quota.
func (k *Keeper) Most(t *Table, kind Kind, user, clientID string) (amount float64, ok bool) {
	limit, _, ok := t.Client(kind, user, clientID)
	return limit * k.windows.whole().Seconds(), ok
}

// account finds or opens an account. Those that nothing has come to for as long as is remembered are as good as new, and go.
func (k *Keeper) account(a account, user string, now time.Time) *rate {
	if memory := k.windows.whole() + k.windows.Length; now.Sub(k.swept) >= memory {
		k.swept = now
		for other, r := range k.used {
			if now.Sub(r.samples[r.current].began) >= memory {
				delete(k.used, other)
			}
		}
	}
	if id := a.by.ClientID.Name(); len(id) > maxKeptName {
		hash := sha256.Sum256([]byte(id))
		a.by.ClientID = Named(string(hash[:]))
	}
	r := k.used[a]
	if r == nil && len(k.used) >= maxAccounts && (a.by.ClientID.Given() || a.by.IP.Given()) {
		a = account{kind: a.kind, by: Entity{User: Named(user)}, overflow: true}
		r = k.used[a]
	}
	if r == nil {
		r = &rate{samples: make([]sample, max(k.windows.Count, 2))}
		r.samples[0].began = now
		k.used[a] = r
	}
	return r
}
