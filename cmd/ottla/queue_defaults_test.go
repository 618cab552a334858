package main

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestQueueDefaults(t *testing.T) {
	for name, test := range map[string]func(*testing.T, broker){
		"a new queue obeys delays and TTLs":   newQueueObeysHeaders,
		"an older queue keeps its settings":   olderQueueKeepsSettings,
		"a queue skips aborted and open jobs": queueSkipsUncommitted,
		"consume skips them too":              consumeSkipsUncommitted,
		"apply starts a queue afresh":         applyStartsAfresh,
		"a new push queue has a new secret":   pushSecretIsNotInherited,
		"a letter holds a large record":       letterHoldsLargeRecord,
		"early consumers leave no job out":    earlyConsumersLeaveNoJobOut,
	} {
		t.Run(name, func(t *testing.T) { test(t, startBroker(t)) })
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

func consumeSkipsUncommitted(t *testing.T, b broker) {
	b.says(t, "", "topic create ledger -p 1")
	b.writeTransactions(t, "ledger")
	for _, line := range []string{"consume ledger -e", "consume ledger -e --group readers"} {
		out := b.says(t, "", line, "an open transaction holds back partition ledger-0 from offset 4")
		if _, records, _ := strings.Cut(out, "\n"); records != "committed\n" {
			t.Errorf("ottla %s prints %q", line, out)
		}
	}
	b.printsOnly(t, "consume ledger -c 1", "committed\n")
	b.printsOnly(t, "consume ledger -e --isolation read_uncommitted", "aborted\ncommitted\nopen\n")
}

func (b broker) deleteGroupAsKafkaDoes(t *testing.T, group string) {
	resp, err := kadm.NewClient(testClient(t, b.address)).DeleteGroup(t.Context(), group)
	if err != nil || resp.Err != nil {
		t.Fatal(err, resp.Err)
	}
}

func applyStartsAfresh(t *testing.T, b broker) {
	const file = "queues: [{name: reborn}]"
	b.says(t, "", "queue create reborn --default-delay 1h")
	b.says(t, "old\n", "produce reborn --delay 1ms")
	b.deleteGroupAsKafkaDoes(t, "reborn")
	b.says(t, "", "apply -f "+yamlFile(t, file))
	b.says(t, "new\n", "produce reborn")
	b.printsOnly(t, "consume reborn --share -e", "new\n")
	b.hasNoDrift(t, "reborn", file)
	b.hasNoDrift(t, "reborn", b.says(t, "", "export"))
	b.says(t, "", "queue delete reborn")
	b.says(t, "", "queue create reborn", "the queue skips 2 records of a deleted queue")
}

func pushSecretIsNotInherited(t *testing.T, b broker) {
	const create = "queue create hooks --push http://127.0.0.1:25399/"
	b.says(t, "", create, "The signing secret is shown only now")
	b.deleteGroupAsKafkaDoes(t, "hooks")
	b.says(t, "", create, "The signing secret is shown only now")
}

func letterHoldsLargeRecord(t *testing.T, b broker) {
	b.says(t, "", "queue create large -p 1")
	b.says(t, "", "topic alter large --set max.message.bytes=4000000")
	var value strings.Builder
	for value.Len() < 3<<20 {
		value.WriteString(rand.Text())
	}
	b.says(t, value.String(), "produce large --max-bytes 4000000")
	b.says(t, "", "consume large --share -c 1 --ack reject")
	if letter := b.says(t, "", "consume dlq.large -c 1"); letter != value.String()+"\n" {
		t.Errorf("the letter has %d bytes", len(letter))
	}
}

// fetchAsPlainGroup has a share consumer take one new record from the topic with the group's name.
func (b broker) fetchAsPlainGroup(t *testing.T, name string) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.ShareGroup(name), kgo.ConsumeTopics(name))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for taken := 0; taken == 0; {
		b.says(t, "later\n", "produce "+name)
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		taken = cl.PollFetches(ctx).NumRecords()
		cancel()
	}
}

func earlyConsumersLeaveNoJobOut(t *testing.T, b broker) {
	for _, name := range []string{"reset", "kept", "latest"} {
		b.says(t, "", "topic create -p 1 "+name)
		b.says(t, "waiting\n", "produce "+name)
		b.fetchAsPlainGroup(t, name)
		b.refuses(t, "queue create "+name, "ottla group reset-offsets "+name+" --topic "+name+" --to start")
	}
	b.refuses(t, "queue create kept -c share.auto.offset.reset=earliest", "may never have been delivered")
	if out, err := run(t.Context(), strings.NewReader(""), "apply", "-f", yamlFile(t, "queues: [{name: kept}]"), "-b",
		b.address); err == nil || !strings.Contains(out+err.Error(), "may never have been delivered") {
		t.Errorf("apply: got %v: %s", err, out)
	}

	b.says(t, "", "group reset-offsets reset --topic reset --to start")
	b.says(t, "", "queue create reset")
	b.printsOnly(t, "consume reset --share -c 1", "waiting\n")

	b.says(t, "", "config set group/kept share.auto.offset.reset=earliest")
	b.says(t, "", "queue create kept")
	b.says(t, "", "queue create latest -c share.auto.offset.reset=latest")
}
