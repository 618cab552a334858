package process

import (
	"os"
	"os/exec"
	"testing"
)

func launchScript(t *testing.T, script string) *Process {
	t.Helper()
	p, err := Launch(exec.Command("sh", "-c", script))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p
}

func TestAwaitLineTakesOnlyWholeLines(t *testing.T) {
	p := launchScript(t, `printf 'not on a\non b\nhalf a line'`)
	if rest, err := p.AwaitLine(t.Context(), "on "); rest != "b" || err != nil {
		t.Errorf("got %q, %v, want b", rest, err)
	}
	if rest, err := p.AwaitLine(t.Context(), "half "); err == nil {
		t.Errorf("got %q of an unfinished line", rest)
	}
}

func TestALaterStopOrKillDoesNotHideACrash(t *testing.T) {
	exited, signalled := launchScript(t, "exit 0"), launchScript(t, "exec sleep 600")
	if err := signalled.Signal(os.Kill); err != nil {
		t.Fatal(err)
	}
	for _, p := range []*Process{exited, signalled} {
		<-p.Exited()
		if err := p.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		p.Kill()
		if !p.endedByItself() {
			t.Errorf("the end of %v went unnoticed", p.cmd)
		}
	}
}

func TestAKillIsNoCrash(t *testing.T) {
	p := launchScript(t, "exec sleep 600")
	p.Kill()
	if p.endedByItself() {
		t.Errorf("%v counts as a crash", p.Err())
	}
}
