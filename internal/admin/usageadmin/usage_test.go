package usageadmin

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ottla/internal/admin"
	"ottla/internal/meta/report"
)

type rates = map[string]float64

func client(id string, r report.Rates) report.Load {
	return report.Load{Subject: report.Subject{User: "app", ClientID: id, Address: "10.0.0.1"}, Rates: r, Open: 1}
}

func writer(id, topic string, bytes float64) report.Load {
	l := client(id, report.Rates{report.UsedBytesIn: bytes, report.UsedRequests: 500})
	l.Written, l.APIs = rates{topic: bytes}, rates{"Produce": 500}
	return l
}

// usageOf returns what one broker would report of these clients.
func usageOf(t *testing.T, clients ...report.Load) *Usage {
	answer := report.Usage{Clients: clients}
	for _, c := range clients {
		for topic, bytes := range c.Written {
			answer.Topics = append(answer.Topics,
				report.Load{Subject: report.Subject{Topic: topic}, Rates: report.Rates{report.UsedBytesIn: bytes}})
		}
	}
	u, err := merge([]admin.BrokerAnswer[report.Usage]{{Broker: 1, Answer: answer}})
	if err != nil {
		t.Fatal(err)
	}
	return u
}

// healthy returns producers and consumers that are heavier than most culprits.
func healthy() (clients []report.Load) {
	for i := range 50 {
		consumer := client(fmt.Sprint("billing", i), report.Rates{
			report.UsedBytesOut: 50 << 20, report.UsedRequests: 1000, report.UsedOldBytes: 20 << 20,
		})
		consumer.Read, consumer.APIs = rates{"orders": 50 << 20}, rates{"Fetch": 500, "OffsetCommit": 500}
		clients = append(clients, writer(fmt.Sprint("shop", i), "orders", 1<<20), consumer)
	}
	return clients
}

func TestTheCulpritIsOnTheFirstScreen(t *testing.T) {
	loop := client("culprit", report.Rates{report.UsedRequests: 200})
	loop.APIs = rates{"Metadata": 200}
	flood := client("culprit", report.Rates{report.UsedRequests: 40, report.UsedProducerIDs: 20})
	flood.Floods = "audit"
	rereader := client("culprit", report.Rates{report.UsedBytesOut: 5 << 20, report.UsedOldBytes: 5 << 20})
	rereader.Read = rates{"history": 5 << 20}
	for want, culprit := range map[string]report.Load{
		"writes 100 MiB/s to logs, 67 % of all writes": writer("culprit", "logs", 100<<20),
		"sends 200 Metadata requests a second":         loop,
		"creates 20 producer ids a second":             flood,
		"opens 30 connections a second":                client("culprit", report.Rates{report.UsedConnections: 30}),
		"reads old records of history at 5.0 MiB/s":    rereader,
	} {
		u := usageOf(t, append(healthy(), culprit)...)
		notes := u.Notes()
		if len(notes) != 1 || !strings.HasPrefix(notes[0], "Client culprit of user app at 10.0.0.1 "+want) {
			t.Errorf("notes %q, want %q", notes, want)
		}
		if at := slices.IndexFunc(u.Clients("client"), func(r Row) bool { return r.ClientID == "culprit" }); at >= 10 {
			t.Errorf("the client that %s is row %d", want, at)
		}
	}
	if notes := usageOf(t, healthy()...).Notes(); len(notes) > 0 {
		t.Errorf("notes about healthy clients: %q", notes)
	}
}

func TestAStormFromManyAddressesIsOneNote(t *testing.T) {
	var fleet []report.Load
	for i := range 100 {
		l := client("web", report.Rates{report.UsedConnections: 1})
		l.Address = fmt.Sprint("10.0.1.", i)
		fleet = append(fleet, l)
	}
	want := "Client web of user app at 100 addresses opens 100 connections a second: it should keep them open."
	if got := usageOf(t, fleet...).Notes(); !slices.Equal(got, []string{want}) {
		t.Errorf("%q", got)
	}
}

func TestBlameGivesAQuotaThatCoversTheClient(t *testing.T) {
	for want, subject := range map[string]report.Subject{
		"it, run `ottla quota set user=app,client-id=logger": {User: "app", ClientID: "logger"},
		"it, run `ottla quota set 'client-id=a $b'":          {User: "ANONYMOUS", ClientID: "a $b"},
		"its user, run `ottla quota set user=app":            {User: "app", ClientID: "job-*", Folded: true},
		"its user, run `ottla quota set user=ops":            {User: "ops", ClientID: "\x1b[2J"},
	} {
		l := writer("", "logs", 20<<20)
		l.Subject = subject
		got := usageOf(t, append(healthy(), l)...).BlameWrites("logs", 1e9)
		want = " writes 20 MiB/s to logs. To limit " + want + " producer_byte_rate=2000000`."
		if !strings.HasSuffix(got, want) || strings.Contains(got, "\x1b") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := usageOf(t, writer("a", "logs", 20<<20)).BlameWrites("logs", 5000); !strings.Contains(got, "rate=5000`") {
		t.Errorf("with little space: %q", got)
	}
	nameless := writer("", "logs", 20<<20)
	nameless.Subject = report.Subject{User: "ANONYMOUS"}
	if got := usageOf(t, append(healthy(), nameless)...).BlameWrites("logs", 1e9); !strings.HasSuffix(got, "alone: stop it.") {
		t.Errorf("a quota for all clients without a login is no remedy: %q", got)
	}
	stopped := client("cron", report.Rates{}) // its one blocked producer retries
	stopped.Floods = "audit"
	u := usageOf(t, append(healthy(), stopped)...)
	if got := u.BlameProducerIDs("audit"); !strings.HasPrefix(got, "Client cron ") {
		t.Errorf("%q", got)
	}
	if got := u.BlameWrites("idle", 1e9) + u.BlameProducerIDs("orders") + (*Usage)(nil).BlameWrites("logs", 1e9); got != "" {
		t.Errorf("%q", got)
	}
}

func TestBrokersAreSummedAndAbsentOnesNamed(t *testing.T) {
	answer := report.Usage{Clients: []report.Load{writer("shop", "orders", 100)}}
	answers := []admin.BrokerAnswer[report.Usage]{
		{Broker: 1, Answer: answer}, {Broker: 2, Answer: answer},
		{Broker: 3, Err: admin.ErrNoReport}, {Broker: 4, Err: admin.ErrFenced},
	}
	u, err := merge(answers)
	if err != nil {
		t.Fatal(err)
	}
	if rows := u.Clients("user"); len(rows) != 1 || rows[0].Written["orders"] != 200 || len(rows[0].Brokers) != 2 {
		t.Errorf("%+v", rows)
	}
	if !slices.Equal(u.Gaps, []string{
		"Node 3 is another product or an older ottla, so its load is not counted.",
		"Node 4 is down, so its load is not counted.",
	}) {
		t.Errorf("%q", u.Gaps)
	}
	if _, err := merge(answers[2:]); !errors.Is(err, ErrNoAnswer) {
		t.Errorf("without any answer: %v", err)
	}
}

func TestAProducerThatSpreadsItsWritesOverTopicsHasANote(t *testing.T) {
	spread := writer("spread", "a", 300<<20)
	spread.Written = map[string]float64{"a": 100 << 20, "b": 100 << 20, "c": 100 << 20}
	notes := strings.Join(usageOf(t, append(healthy(), spread)...).Notes(), "\n")
	if !strings.Contains(notes, "writes 300 MiB/s to a, b, c") {
		t.Errorf("the notes are %q", notes)
	}
}
