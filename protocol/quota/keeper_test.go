package quota

import (
	"math"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"
)

// A client that waits as long as it is told uses what it may, however much it takes at once.
func TestWhoWaitsUsesItsQuota(t *testing.T) {
	const limit = 1000
	table := tableOf(ProducerBytes, map[Entity]float64{{ClientID: Default}: limit})
	for _, amount := range []float64{10, 999, 5000, 1e6} {
		k, now, total := NewKeeper(KafkasWindows), time.Unix(1e9, 0), 0.0
		began := now
		for now.Sub(began) < time.Hour {
			total += amount
			now = now.Add(k.Use(table, ProducerBytes, "u", "c", amount, now) + time.Millisecond)
		}
		// What it had not used in the ten seconds before comes on top once.
		if most := limit*(now.Sub(began).Seconds()+10) + amount; total > most || total < 0.9*limit*now.Sub(began).Seconds() {
			t.Errorf("%v at a time: %v in %v", amount, total, now.Sub(began))
		}
	}
}

// The wait is Kafka's: (used-limit)/limit of the time looked at, which is ten seconds at least.
func TestWait(t *testing.T) {
	table := tableOf(ProducerBytes, map[Entity]float64{{ClientID: Default}: 100})
	k, now := NewKeeper(KafkasWindows), time.Unix(1e9, 0)
	use := func(amount float64) time.Duration { return k.Use(table, ProducerBytes, "u", "c", amount, now) }
	if d := use(1000); d != 0 {
		t.Errorf("ten seconds' worth: %v", d)
	}
	if d := use(200); d != 2*time.Second {
		t.Errorf("twelve seconds' worth: %v", d)
	}
	now = now.Add(10500 * time.Millisecond) // ten and a half seconds' worth by now
	if d := use(0); d != 1500*time.Millisecond {
		t.Errorf("later: %v", d)
	}
	now = now.Add(500 * time.Millisecond) // the sample of the beginning counts no more
	if d := use(1000); d != 0 {
		t.Errorf("after the memory's end: %v", d)
	}
	if d := use(math.MaxFloat64); d != maxWait {
		t.Errorf("for ever: %v", d)
	}
}

// Who is within its quota is given anything, and waits after it; who is beyond it gets nothing, and that is not counted.
func TestAsk(t *testing.T) {
	table := tableOf(ConsumerBytes, map[Entity]float64{{User: Default}: 100})
	k, now := NewKeeper(KafkasWindows), time.Unix(1e9, 0)
	if d, denied := k.Ask(table, ConsumerBytes, "u", "c", 3000, now); d != 20*time.Second || denied {
		t.Errorf("the first: %v, %v", d, denied)
	}
	for range 2 {
		if d, denied := k.Ask(table, ConsumerBytes, "u", "other", 100, now); d != 20*time.Second || !denied {
			t.Errorf("another client of the user: %v, %v", d, denied)
		}
	}
	if d, denied := k.Ask(table, ConsumerBytes, "v", "c", 100, now); d != 0 || denied {
		t.Errorf("another user: %v, %v", d, denied)
	}
	if most, ok := k.Most(table, ConsumerBytes, "u", "c"); !ok || most != 1000 {
		t.Errorf("most: %v, %v", most, ok)
	}
	if _, ok := k.Most(table, ProducerBytes, "u", "c"); ok {
		t.Error("most without a quota")
	}
}

func TestConnect(t *testing.T) {
	table := tableOf(ConnectionCreations, map[Entity]float64{{IP: Default}: 1})
	k, now, a, b := NewKeeper(KafkasWindows), time.Unix(1e9, 0), netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	for n := range 10 {
		if d := k.Connect(table, a, now); d != 0 {
			t.Fatalf("connection %d: %v", n, d)
		}
	}
	if d := k.Connect(table, a, now); d != time.Second {
		t.Errorf("one too many: %v", d)
	}
	if d := k.Connect(table, b, now); d != 0 {
		t.Errorf("another address: %v", d)
	}
	now = now.Add(11 * time.Second)
	if d := k.Connect(table, a, now); d != 0 {
		t.Errorf("later: %v", d)
	}
}

// Whoever was not heard of for as long as is remembered costs nothing.
func TestKeeperForgets(t *testing.T) {
	table := tableOf(ProducerBytes, map[Entity]float64{{ClientID: Default}: 1})
	k, now := NewKeeper(KafkasWindows), time.Unix(1e9, 0)
	for n := range 10_000 {
		k.Use(table, ProducerBytes, "u", string(rune('a'+n)), 1, now)
		now = now.Add(time.Second)
	}
	if len(k.used) > 2*KafkasWindows.Count+1 {
		t.Errorf("%d accounts", len(k.used))
	}
}

// A bucket is full at first, gives anything as long as it is not empty, and fills at the rate of the quota.
func TestBuckets(t *testing.T) {
	table := tableOf(ControllerMutations, map[Entity]float64{{User: Default}: 2})
	b, now := NewBuckets(KafkasWindows), time.Unix(1e9, 0)
	for n, c := range []struct {
		after          time.Duration
		amount         float64
		strict, denied bool
		wait           time.Duration
	}{
		{0, 21, true, false, 0},
		{0, 11, true, false, 0},                         // one was left
		{0, 1, true, true, 5 * time.Second},             // ten are owed
		{4 * time.Second, 1, true, true, time.Second},   //
		{0, 4, false, false, 3 * time.Second},           // on credit
		{3 * time.Second, 1, true, false, 0},            // empty, and nothing owed
		{time.Hour, 23, true, false, 0},                 // full again, and no more than that
		{0, 1, true, true, time.Second / 2},             //
		{time.Second / 2, 1e300, false, false, maxWait}, //
	} {
		now = now.Add(c.after)
		if wait, denied := b.Take(table, "u", "c", c.amount, c.strict, now); wait != c.wait || denied != c.denied {
			t.Errorf("step %d: wait %v, denied %v", n, wait, denied)
		}
	}
	if _, denied := b.Take(table, "v", "c", 1, true, now); denied {
		t.Error("another user")
	}
	b.Take(nil, "u", "c", 1, true, now)
	if _, denied := b.Take(table, "u", "c", 1, true, now); denied {
		t.Error("a debt is left of a quota that was lifted")
	}
	var none *Buckets
	if _, denied := none.Take(table, "u", "c", 1e9, true, now); denied {
		t.Error("no buckets")
	}
}

func TestClientIDsBeyondTheBoundShareTheQuotaOfTheirUser(t *testing.T) {
	table := tableOf(ProducerBytes, map[Entity]float64{{ClientID: Default}: 100})
	k, now := NewKeeper(KafkasWindows), time.Unix(1e9, 0)
	use := func(user, id string, amount float64) time.Duration {
		return k.Use(table, ProducerBytes, user, id, amount, now)
	}
	use("leaky", strings.Repeat("x", 30_000), 0)
	for a := range k.used {
		if n := len(a.by.ClientID.Name()); n > maxKeptName {
			t.Fatalf("%d bytes of a client id are kept", n)
		}
	}
	for n := range maxAccounts + 100 {
		use("leaky", strconv.Itoa(n), 0)
	}
	use("leaky", "one more", 1000)
	if len(k.used) > maxAccounts+1 || use("leaky", "and another", 1000) == 0 {
		t.Errorf("%d accounts, or a new client id escapes the quota", len(k.used))
	}
	if use("leaky", "0", 1000) != 0 || use("other", "new", 1000) != 0 {
		t.Error("an earlier client id or another user is throttled")
	}
}
