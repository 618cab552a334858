package main

import (
	"strings"
	"testing"
)

func TestTopicRepartitionLeadsFromTheCopyToTheSwapAndItsUndo(t *testing.T) {
	b := startBroker(t)
	b.says(t, "", "topic create orders -p 3")
	for _, key := range []string{"a", "b", "c", "d", "e"} {
		b.says(t, key+"\n", "produce orders --key "+key)
	}
	b.says(t, "", "consume orders --group slow --count 1")
	b.failsWith(t, "topic repartition orders -p 12", "name the producers' partitioner")
	b.failsWith(t, "topic repartition orders -p 12 --partitioner sarama", "The partitioner sarama would not")
	b.failsWith(t, "topic repartition orders --finish", "is not being repartitioned")
	b.says(t, "", "topic repartition orders -p 12 --partitioner java", "Stop its producers",
		"repartition orders --finish")
	b.failsWith(t, "topic repartition orders -p 6 --partitioner java", "is being copied to 12 partitions")
	b.failsWith(t, "topic trim orders --all", "is being repartitioned")
	b.failsWith(t, "topic repartition orders --finish", `They include: "slow"`)
	b.says(t, "", "consume orders --group slow -e")
	printed := b.says(t, "", "topic repartition orders --finish", "has 12 partitions")
	if got := b.says(t, "", "consume orders --group slow -e"); got != "" {
		t.Errorf("a group that had caught up gets %q", got)
	}
	runUndo(t, printed)
	if got := b.says(t, "", "topic describe orders"); strings.Count(got, "\norders ") != 3 {
		t.Errorf("the undo has left:\n%s", got)
	}
}

func TestTopicRepartitionWaitsForDeadLetters(t *testing.T) {
	b := startBroker(t)
	b.says(t, "", "queue create jobs")
	b.says(t, "a\n", "produce jobs")
	b.says(t, "", "consume jobs --share --group jobs --count 1 --ack reject")
	b.says(t, "", "consume dlq.jobs --count 1") // waits for it
	b.failsWith(t, "topic repartition jobs -p 7 --partitioner java --finish", `queue "jobs" has dead letters`)
	b.says(t, "", "topic repartition jobs --cancel", "cancelled")
}

func TestTheTargetOfACopyIsRepartitionedAndNotFilledAgain(t *testing.T) {
	b := startBroker(t)
	b.says(t, "a\n", "produce orders")
	b.says(t, "", "topic copy orders copied --append --partitioner java")
	b.says(t, "", "topic repartition copied -p 2 --partitioner java --finish", "has 2 partitions")
	b.failsWith(t, "topic copy orders copied --append --partitioner java", "copied")
	b.expectValues(t, "consume copied -e", "a")
}
