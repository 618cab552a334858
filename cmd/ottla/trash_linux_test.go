package main

import (
	"strings"
	"testing"
)

func TestATerminalIsAskedBeforeATopicGoesToATrashWithoutRoom(t *testing.T) {
	b := startBrokerWithBackup(t)
	b.says(t, "a\n", "produce orders")
	b.says(t, "a\n", "produce prices")
	b.says(t, "", "storage flush")
	b.says(t, "", "config set cluster ottla.disk.free.min.bytes=1000000000000000")
	for _, line := range []string{"topic delete orders", "topic restore orders --at 0s --replace"} {
		screen, err := b.screenOf(t, typedAtAShell, "no", line)
		if err == nil || !strings.Contains(screen, "a disk of node 1 is short of space") {
			t.Errorf("ottla %s: %v after %q", line, err, screen)
		}
	}
	b.expectValues(t, "consume orders -e", "a")
	for _, line := range []string{"topic delete orders --yes", "topic delete prices --purge"} {
		if screen, err := b.screenOf(t, typedAtAShell, "no", line); err != nil || strings.Contains(screen, "To undo") {
			t.Errorf("ottla %s: %v after %q", line, err, screen)
		}
	}
}
