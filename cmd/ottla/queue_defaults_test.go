package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestQueueDefaults(t *testing.T) {
	b := startBroker(t)
	for name, test := range map[string]func(*testing.T, broker){
		"a new queue obeys delays and TTLs":   newQueueObeysHeaders,
		"an older queue keeps its settings":   olderQueueKeepsSettings,
		"a queue skips aborted and open jobs": queueSkipsUncommitted,
	} {
		t.Run(name, func(t *testing.T) { test(t, b) })
	}
}

// printsOnly runs a command line, and checks all of its output.
func (b broker) printsOnly(t *testing.T, line, want string) {
	t.Helper()
	if out := b.says(t, "", line); out != want {
		t.Errorf("ottla %s prints %q, want %q", line, out, want)
	}
}

// hasNoDrift checks that a file would change nothing in a queue.
func (b broker) hasNoDrift(t *testing.T, queue, text string) {
	t.Helper()
	for _, flags := range []string{"", " --prune"} {
		for line := range strings.Lines(b.says(t, "", "apply --dry-run --allow-data-loss -f "+yamlFile(t, text)+flags)) {
			if strings.Contains(line, "queue") && strings.Contains(line, queue) {
				t.Errorf("apply%s finds a difference: %s", flags, line)
			}
		}
	}
}

func newQueueObeysHeaders(t *testing.T, b broker) {
	b.says(t, "", "queue create by-command")
	b.says(t, "", "apply -f "+yamlFile(t, "queues: [{name: by-file}]"))
	for _, queue := range []string{"by-command", "by-file"} {
		b.says(t, "early\n", "produce --delay 1h "+queue)
		b.says(t, "expired\n", "produce --header ottla.ttl.ms=0 "+queue)
		b.says(t, "due\n", "produce "+queue)
		b.printsOnly(t, "consume --share -e "+queue, "due\n")
		b.hasNoDrift(t, queue, "queues: [{name: "+queue+"}]")
		b.hasNoDrift(t, queue, b.says(t, "", "export"))
	}
}

func olderQueueKeepsSettings(t *testing.T, b broker) {
	b.says(t, "", "queue create older")
	b.says(t, "", "config unset group/older ottla.share.delay.enable ottla.share.ttl.enable")
	b.says(t, "", "queue create older")
	b.hasNoDrift(t, "older", "queues: [{name: older}]")
	b.hasNoDrift(t, "older", b.says(t, "", "export"))
	b.says(t, "", "export", "ottla.share.delay.enable: false")
	b.says(t, "now\n", "produce older --header ottla.delay.ms=3600000")
	b.printsOnly(t, "consume older --share -e", "now\n")
}

// writeTransactions leaves the records "aborted", "committed" and "open" in a topic.
func (b broker) writeTransactions(t *testing.T, topic string) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.TransactionalID(topic), kgo.DefaultProduceTopic(topic))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	for _, value := range []string{"aborted", "committed", "open"} {
		if err = cl.BeginTransaction(); err == nil {
			err = cl.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr()
		}
		if err == nil && value != "open" {
			err = cl.EndTransaction(t.Context(), value == "committed")
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func queueSkipsUncommitted(t *testing.T, b broker) {
	b.says(t, "", "queue create paid -p 1")
	b.says(t, "", "queue create audit --topic paid --isolation read_uncommitted")
	b.says(t, "", "config set group/plain share.auto.offset.reset=earliest")
	b.writeTransactions(t, "paid")
	b.printsOnly(t, "consume paid --share -e", "committed\n")
	b.says(t, "", "queue explain paid", "An open transaction holds back 1 record")
	b.printsOnly(t, "consume paid --share --group audit -e", "aborted\ncommitted\nopen\n")
	b.printsOnly(t, "consume paid --share --group plain -e", "aborted\ncommitted\nopen\n")
}
