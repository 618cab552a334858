package main

import (
	"strings"
	"testing"
	"unicode"
)

func TestRecordsAreTextOnATerminalAndBytesInAPipe(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "queue", "create", "t")
	b.ottla(t, hostileText+"\n", "produce", "t", "--key", hostileText, "--header", hostileText+"="+hostileText)
	isControl := func(r rune) bool { return r != '\n' && r != '\t' && !unicode.IsPrint(r) }
	for _, line := range []string{
		"consume t -e --keys", "consume t -e -o json", "consume t --share --count 1 --exec cat",
	} {
		screen, err := b.screenOf(t, typedAtAShell, "", line)
		if err != nil || strings.ContainsFunc(screen, isControl) || !strings.Contains(screen, `\u009b2J\u202e`) {
			t.Errorf("%s: the terminal got %q: %v", line, screen, err)
		}
	}
	screen, err := b.screenOf(t, typedAtAShell, "", "group reset-offsets \x1b[2J --to start")
	if err == nil || !strings.Contains(screen, `group \u001b[2J does not exist`) {
		t.Errorf("the terminal got the error %q", screen)
	}
	screen, err = b.screenOf(t, `"$@" | od -An -v -c -w1 | tr -d ' \n'`, "", "consume t -e")
	if err != nil || !strings.Contains(screen, `a033]0;title\a\b177302233`) {
		t.Errorf("the pipe got %q: %v", screen, err)
	}
}
