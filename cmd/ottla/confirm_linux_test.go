package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// onTerminal runs a command on a pseudo-terminal, into which the answer has been typed.
func (b broker) onTerminal(t *testing.T, answer, line string) error {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer keyboard.Close()
	number, err := unix.IoctlGetUint32(int(keyboard.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	fmt.Fprintln(keyboard, answer)
	c := newRoot()
	c.SetArgs(append(strings.Fields(line), "-b", b.address))
	c.SetIn(terminal)
	c.SetOut(terminal)
	c.SetErr(terminal)
	return c.ExecuteContext(t.Context())
}

func TestATerminalIsAskedBeforeRecordsAreDeleted(t *testing.T) {
	b := startBroker(t)
	b.produceAged(t, "orders")
	b.says(t, "", "topic create kept -c retention.ms=-1")
	b.produceAged(t, "kept")
	decline := func(line string) {
		if err := b.onTerminal(t, "no", line); err == nil || !strings.Contains(err.Error(), "not confirmed") {
			t.Errorf("ottla %s: %v", line, err)
		}
	}
	decline("config set topic/orders retention.ms=7")
	decline("config set cluster log.retention.ms=7")
	decline("topic alter orders --set retention.ms=7")
	decline("queue create jobs --topic orders --retention 1h")
	decline("topic trim orders --all")
	b.says(t, "", "config get topic/orders retention.ms", "604800000")
	b.says(t, "", "topic trim orders --all --dry-run", "orders 0 10 10 10")
	for _, step := range [][2]string{
		{"yes", "topic trim orders --before-offset 1"},
		{"no", "topic trim orders --before-offset 2 --yes"},
		{"no", "topic trim orders --before-offset 4 -o json"},
		{"no", "config set cluster log.retention.ms=1h"}, // the old records are gone
	} {
		if err := b.onTerminal(t, step[0], step[1]); err != nil {
			t.Errorf("ottla %s: %v", step[1], err)
		}
	}
	decline("config unset topic/kept retention.ms")
}
