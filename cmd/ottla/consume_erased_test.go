package main

import "testing"

func TestConsumeExitsAtAnEndThatCompactionHasErased(t *testing.T) {
	t.Parallel()
	b := startBrokerWith(t, map[string]string{"log.cleaner.backoff.ms": "10", "group.initial.rebalance.delay.ms": "0"})
	b.prints(t, "topic create t -p 1 -c cleanup.policy=compact -c max.compaction.lag.ms=1 -c delete.retention.ms=0")
	b.ottla(t, "stays:value\nleaves:\n", "produce", "t", "-K", ":", "-Z")
	for try := 0; b.ottla(t, "", "consume", "t", "--exit-at-end") != "value\n"; try++ {
		if try == 5000 {
			t.Fatal("the tombstone stays")
		}
	}
	if got := b.ottla(t, "", "consume", "t", "--exit-at-end", "--group", "g"); got != "value\n" {
		t.Errorf("the group reads %q", got)
	}
}
