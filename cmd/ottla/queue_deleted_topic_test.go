package main

import (
	"strings"
	"testing"
)

func TestQueueCreateWarnsWhenItGuessesTheNameOfADeletedTopic(t *testing.T) {
	b := startSecuredBroker(t)
	warns := func(line string) bool { return strings.Contains(b.admin(line+" -o json"), "had no topic left") }
	if warns("queue create q --topic work") || warns("queue create q") {
		t.Error("a warning although the topic exists")
	}
	b.admin("topic delete work")
	if !warns("queue create q") {
		t.Error("no warning")
	}
}
