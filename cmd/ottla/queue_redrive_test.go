package main

import (
	"strings"
	"testing"
)

func TestARedriveReachesOnlyItsQueue(t *testing.T) {
	b := startBroker(t)
	b.says(t, "", "queue create mail --topic orders")
	b.says(t, "", "queue create billing --topic orders --delay")
	b.says(t, "", "config set group/plain share.auto.offset.reset=earliest")
	fail := func(value string, letters string) {
		t.Helper()
		b.says(t, value+"\n", "produce orders")
		b.says(t, "", "consume orders --share --group mail --count 1 --ack reject", value)
		b.says(t, "", "consume dlq.mail --count "+letters) // waits for the letter
	}
	gets := func(group, topics, want string) {
		t.Helper()
		out := b.says(t, "", "consume "+topics+" --share --exit-at-end --group "+group)
		if got := strings.Join(strings.Fields(out), " "); got != want {
			t.Errorf("%s got %q, want %q", group, got, want)
		}
	}
	fail("a", "1")
	b.says(t, "", "queue redrive mail", "Sent 1 dead letter")
	b.says(t, "b\n", "produce orders --header ottla.redrive.group=mail") // a header hides nothing
	gets("mail", "orders", "a b")
	gets("billing", "orders", "a b")
	gets("plain", "orders", "a b")

	fail("c", "2")
	for _, as := range []string{"--exit-at-end", "--group audit --count 3"} {
		if got := b.says(t, "", "consume orders "+as); got != "a\nb\nc\n" {
			t.Errorf("consume %s got %q", as, got)
		}
	}
	b.says(t, "", "queue create mail-retries")
	b.says(t, "", "queue redrive mail --to mail-retries", "Sent 1 dead letter")
	gets("mail-retries", "mail-retries", "c")

	fail("d", "3")
	b.says(t, "", "queue redrive mail --all-readers", "Sent 1 dead letter")
	gets("billing", "orders", "c d d")
}

func TestARedriveDoesNotPutADeletedValueIntoACompactedTopic(t *testing.T) {
	b := startBroker(t)
	b.says(t, "", "topic create prices -c cleanup.policy=compact")
	b.says(t, "", "queue create mail --topic prices")
	b.says(t, "10\n", "produce prices --key anchor")
	b.says(t, "", "consume prices --share --group mail --count 1 --ack reject", "10")
	b.says(t, "", "consume dlq.mail --count 1") // waits for the letter
	b.failsWith(t, "queue redrive mail", "is compacted")
	b.says(t, "", "topic create retries")
	b.says(t, "", "queue redrive mail --to retries", "Sent 1 dead letter")
}
