package usage

import (
	"fmt"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/meta/report"
	"ottla/protocol"
)

var (
	start = time.Unix(1_000_000, 0)
	host  = netip.MustParseAddr("10.0.0.1")
)

func second(n int) time.Time { return start.Add(time.Duration(n) * time.Second) }

func address(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)})
}

func clientsAt(t *Table, now time.Time) map[string]report.Load {
	loads := map[string]report.Load{}
	for _, l := range t.Report(now, func(string) bool { return true }).Clients {
		loads[l.ClientID] = l
	}
	return loads
}

func TestRatesCoverTheWindowAndAClientStaysForAMinute(t *testing.T) {
	table := New(start)
	a := table.Client(start, "alice", "app", host)
	for s := range 100 {
		a.Request(second(s), 3, 1000)
	}
	for _, c := range []struct {
		second        int
		rate, earlier float64
	}{{100, 1000, 0}, {105, 500, 0}, {110, 0, 15000.0 / 14}, {159, 0, 15000.0 / 14}} {
		l := clientsAt(table, second(c.second))["app"]
		if int(l.Rates[report.UsedBytesIn]) != int(c.rate) || int(l.Earlier[report.UsedBytesIn]) != int(c.earlier) {
			t.Errorf("at %d s: %+v", c.second, l)
		}
	}
	if left := clientsAt(table, second(160)); len(left) > 0 {
		t.Errorf("after a minute: %+v", left)
	}
	a.Request(second(300), 3, 10)
	if l := clientsAt(table, second(300))["app"]; l.Rates[report.UsedBytesIn] != 1 || l.APIs["Metadata"] != 0.1 {
		t.Errorf("old buckets count again: %+v", l)
	}
}

func TestChangingClientIDsShareARow(t *testing.T) {
	table := New(start)
	for i := range 10_000 {
		table.Client(start, "alice", fmt.Sprintf("job-%08x", 0x1000+i*7919), host).Request(start, 3, 1)
	}
	table.Client(start, "alice", "billing-1", host).Request(start, 3, 1)
	loads := clientsAt(table, start)
	if len(loads) != maxPerStem+2 || loads["job-*"].Rates[report.UsedRequests] != 10_000-maxPerStem {
		t.Errorf("%d rows, job-* is %+v", len(loads), loads["job-*"])
	}
	for i := range 10_000 { // ids without a common stem
		table.Client(start, "alice", fmt.Sprintf("%c%c%c", 'g'+i%20, 'g'+i/20%20, 'g'+i/400), host)
	}
	table.Client(start, "bob", "shop", host)
	if loads = clientsAt(table, start); len(loads) != maxPerOrigin+2 || loads["shop"].User != "bob" {
		t.Errorf("%d rows, shop is %+v", len(loads), loads["shop"])
	}
}

func TestAHeavyNewcomerGetsARowInAFullTable(t *testing.T) {
	table := New(start)
	for i := range maxClients {
		table.Client(start, "alice", "light", address(i)).Request(start, 3, 1)
	}
	var m Meter
	for s := range 30 {
		a := m.Current(second(s), "alice", "heavy")
		if a == nil {
			a = m.Resolve(table, second(s), "alice", "heavy", host)
		}
		a.Request(second(s), 0, 1<<20)
		for i := range 1000 {
			table.Client(second(s), "alice", "light", address(s*1000+i)).Request(second(s), 3, 1)
		}
	}
	loads := clientsAt(table, second(30))
	if l := loads["heavy"]; l.Rates[report.UsedBytesIn] != 1<<20 || l.Open != 1 || loads["*"].Open != 0 {
		t.Errorf("heavy is %+v, the rest %+v", l, loads["*"])
	}
}

func TestOnlyManyRecentProducerIDsAreAFlood(t *testing.T) {
	table := New(start)
	a := table.Client(start, "alice", "app", host)
	for range 100 { // one producer, many partitions
		if a.FirstBatch(start, "orders", 0) {
			t.Fatal("one producer id is a flood")
		}
	}
	for id := 1; id <= floodIDs; id++ {
		if got := a.FirstBatch(start, "orders", protocol.ProducerID(id)); got != (id >= floodIDs-1) {
			t.Errorf("with %d ids: %v", id+1, got)
		}
	}
	if l := clientsAt(table, second(59))["app"]; l.Floods != "orders" {
		t.Errorf("%+v", l)
	}
	if a.FirstBatch(second(60), "orders", 1000) {
		t.Error("a flood does not end")
	}
}

func TestNamesAreHiddenAndValid(t *testing.T) {
	table, now := New(time.Now()), time.Now()
	for _, id := range []string{"a\xff", "a\xfe", "a*"} {
		a := table.Client(now, "alice\xff", id, host)
		a.Wrote(now, "secret", Transfer{Bytes: 1})
		a.Read(now, "private", Transfer{Bytes: 1})
		for id := range protocol.ProducerID(floodIDs) {
			a.FirstBatch(now, "secret", id)
		}
	}
	u := table.Report(now, func(string) bool { return false })
	if text := fmt.Sprint(u); strings.Contains(text, "secret") || strings.Contains(text, "private") || len(u.Topics) != 1 {
		t.Error(text)
	}
	for i := range 100 {
		table.Client(now, "bob", fmt.Sprint(i, "x"), address(i)).Request(now, 3, 1)
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(table)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if len(f.Metric) > seriesPerGauge {
			t.Errorf("%s has %d series", f.GetName(), len(f.Metric))
		}
	}
}

func TestCountsFromManyGoroutinesAddUp(t *testing.T) {
	table := New(start)
	var running sync.WaitGroup
	for g := range 4 {
		running.Go(func() {
			var m Meter
			for range 1000 {
				produce(table, &m, start, fmt.Sprint("topic", g%2))
			}
			clientsAt(table, start)
			m.Close()
		})
	}
	running.Wait()
	if l := clientsAt(table, start)["app"]; l.Rates[report.UsedRecordsIn] != 4000 || l.Open != 0 {
		t.Errorf("%+v", l)
	}
}

// produce counts all that the broker does for one Produce request.
func produce(table *Table, m *Meter, now time.Time, topic string) {
	a := m.Current(now, "alice", "app")
	if a == nil {
		a = m.Resolve(table, now, "alice", "app", host)
	}
	a.Request(now, 0, 1100)
	m.Account().Wrote(now, topic, Transfer{Bytes: 1024, Records: 1, Stored: 1024})
	m.Account().Reply(now, 0, 50)
}

func TestCountingAllocatesNothing(t *testing.T) {
	table, now := New(start), start
	var m Meter
	if n := testing.AllocsPerRun(100, func() {
		now = now.Add(time.Second)
		produce(table, &m, now, "orders")
		produce(table, &m, now, "payments")
		m.Account().Read(now, "orders", Transfer{Bytes: 1024, Records: 1})
		m.Account().FirstBatch(now, "orders", protocol.ProducerID(now.Unix()))
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestAMillionClientIDsTakeAtMost10MB(t *testing.T) {
	heap := func() int64 {
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before, table := heap(), New(start)
	user, long := strings.Repeat("u", 300), strings.Repeat("x", 200)
	for i := range 1_000_000 {
		now, id := second(i/20_000), fmt.Sprint(i, long)
		a := table.Client(now, user, id, address(i))
		a.SetSoftware(strings.Clone(id[:64]), strings.Clone(id[:64]))
		a.Wrote(now, strings.Clone(id[:30]), Transfer{Bytes: 1})
	}
	used := heap() - before
	t.Logf("%d bytes", used)
	if used > 10e6 {
		t.Errorf("the table takes %d bytes", used)
	}
	runtime.KeepAlive(table)
}

func BenchmarkCountProduce(b *testing.B) {
	table, now := New(time.Now()), time.Now()
	var m Meter
	b.ReportAllocs()
	for b.Loop() {
		produce(table, &m, now, "orders")
	}
}
