package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// These shell programs start the command "$@".
const (
	typedAtAShell = `set -m; "$@"; exit $?`
	inAScript     = `set -m; sh -c '"$@"; exit $?' sh "$@"; exit $?`
	throughSSH    = `exec "$@"`
	throughSudo   = `set -m; SUDO_COMMAND="$*" "$@"; exit $?`
	belowSudo     = `export SUDO_COMMAND="$*"; ` + inAScript // sudo without use_pty
)

// TestTerminalChild is the process that onTerminal starts.
func TestTerminalChild(*testing.T) {
	if line := os.Getenv("TERMINAL_CHILD"); line != "" {
		os.Args = append(os.Args[:1], strings.Fields(line)...)
		main()
	}
}

// onTerminal is screenOf for a caller that needs only the error.
func (b broker) onTerminal(t *testing.T, shell, answer, line string) error {
	t.Helper()
	_, err := b.screenOf(t, shell, answer, line)
	return err
}

// screenOf runs a command on a pseudo-terminal, into which the answer has been typed. It presses Ctrl-C if the
// command offers that. It returns the terminal's text, which is also in the error.
func (b broker) screenOf(t *testing.T, shell, answer, line string) (string, error) {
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
	fmt.Fprintln(keyboard, answer)
	c := exec.CommandContext(t.Context(), "bash", "-c", shell, "bash", os.Args[0], "-test.run=^TestTerminalChild$")
	c.Env = append(os.Environ(), "TERMINAL_CHILD="+line+" -b "+b.address)
	c.Stdin, c.Stdout, c.Stderr = terminal, terminal, terminal
	c.SysProcAttr = &unix.SysProcAttr{Setsid: true, Setctty: true}
	if err := errors.Join(c.Start(), terminal.Close()); err != nil {
		t.Fatal(err)
	}
	var screen []string
	for lines := bufio.NewScanner(keyboard); lines.Scan(); { // reading fails once the command has ended
		screen = append(screen, lines.Text())
		if strings.Contains(lines.Text(), "Press Ctrl-C") {
			fmt.Fprint(keyboard, "\x03")
		}
	}
	if err = c.Wait(); err != nil {
		err = fmt.Errorf("%w: %q", err, screen)
	}
	return strings.Join(screen, "\n"), err
}

func TestATerminalIsAskedBeforeRecordsAreDeleted(t *testing.T) {
	b := startBroker(t)
	b.produceAged(t, "orders")
	b.says(t, "", "topic create kept -c retention.ms=-1")
	b.produceAged(t, "kept")
	decline := func(line string) {
		err := b.onTerminal(t, typedAtAShell, "no", line)
		if err == nil || !strings.Contains(err.Error(), "not confirmed") {
			t.Errorf("ottla %s: %v", line, err)
		}
	}
	decline("config set topic/orders retention.ms=7")
	decline("config set cluster log.retention.ms=7")
	decline("topic alter orders --set retention.ms=7")
	decline("queue create jobs --topic orders --retention 1ms")
	decline("topic trim orders --all")
	b.says(t, "", "config get topic/orders retention.ms", "604800000")
	b.says(t, "", "topic trim orders --all --dry-run", "orders 0 10 10 10")
	for _, step := range [][2]string{
		{"yes", "topic trim orders --before-offset 1"},
		{"no", "topic trim orders --before-offset 2 --yes"},
		{"no", "topic trim orders --all -o json"},
		{"no", "config set cluster log.retention.ms=0"}, // the records are gone
	} {
		if err := b.onTerminal(t, typedAtAShell, step[0], step[1]); err != nil {
			t.Errorf("ottla %s: %v", step[1], err)
		}
	}
	decline("config unset topic/kept retention.ms")
}

func TestAScriptOnATerminalIsNotAsked(t *testing.T) {
	b := startBroker(t)
	b.produceAged(t, "orders")
	for _, shell := range []string{throughSSH, throughSudo, belowSudo} {
		err := b.onTerminal(t, shell, "yes", "topic trim orders --all")
		if err == nil || !strings.Contains(err.Error(), "interrupted: nothing was changed") {
			t.Errorf("%s: %v", shell, err)
		}
	}
	if err := b.onTerminal(t, inAScript, "no", "topic trim orders --before-offset 3"); err != nil {
		t.Error(err)
	}
	b.says(t, "", "topic trim orders --all --dry-run", "orders 0 10 10 7")
}
