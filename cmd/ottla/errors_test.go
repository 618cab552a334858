package main

import (
	"errors"
	"strings"
	"testing"

	"ottla/internal/admin"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestErrorsNameTheCauseAndTheNextStep(t *testing.T) {
	b := startBroker(t)
	const (
		noTopic = `topic nope: the topic does not exist; "ottla topic list"`
		noGroup = `group nope: the group does not exist; "ottla group list"`
		noTxn   = `nope: the transactional id does not exist; "ottla txn list"`
	)
	for line, want := range map[string]string{
		"topic describe nope":            noTopic,
		"topic describe nope --configs":  noTopic,
		"topic alter nope -p 2":          noTopic,
		"topic alter nope -r 1":          noTopic,
		"topic alter nope --unset x":     noTopic,
		"topic delete nope":              noTopic,
		"consume nope":                   noTopic,
		"group describe nope":            noGroup,
		"group delete nope":              noGroup,
		"txn describe nope":              noTxn,
		"txn abort nope":                 noTxn,
		"topics list -b x":               "unknown command \"topics\"; did you mean \"topic\"?\nSee \"ottla --help\"",
		"topic craete t":                 "unknown command \"craete\"; did you mean \"create\"?\nSee \"ottla topic --help\"",
		"topic create":                   "missing argument NAME\nSee \"ottla topic create --help\"",
		"config get cluster":             "missing argument KEY",
		"consume a b":                    `unexpected argument "b"`,
		"topic list --nope":              "unknown flag: --nope\nSee \"ottla topic list --help\"",
		"group reset-offsets g":          "missing flag --to",
		"topic alter t":                  "nothing to change",
		"topic alter -r 1":               "missing argument NAME",
		"topic alter t -r 0":             "must be at least 1",
		"topic alter t --all -r 1":       "either topic names or --all",
		"topic alter --all -r 1 --set x": "--all works only with --replication-factor",
	} {
		_, err := run(t.Context(), nil, append(strings.Fields(line), "-b", b.address)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ottla %s: %v\nwant: %s", line, err, want)
		}
	}
}

func TestBrokerErrorKeepsItsCodeAndMessage(t *testing.T) {
	err := admin.ToCreate.Cannot("create topic a", kerr.TopicAlreadyExists, "Topic 'a' already exists.")
	const want = "cannot create topic a: Topic 'a' already exists (TOPIC_ALREADY_EXISTS)"
	if err.Error() != want || !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Errorf("got %q, want %q", err, want)
	}
}

func TestTxnDescribePrintsTheFirstOffset(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "a\nb\n", "produce", "t")
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.TransactionalID("shop"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if err := errors.Join(cl.BeginTransaction(), cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	_, row, _ := strings.Cut(b.ottla(t, "", "txn", "describe", "shop"), "\n")
	if got, want := strings.Join(strings.Fields(row), " "), "shop Ongoing t 0 2 1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
