package phrase

import (
	"os/exec"
	"testing"

	"ottla/protocol"
)

func TestShellReadsAQuotedNameBack(t *testing.T) {
	for _, name := range []string{
		"plain", "", "a b", "it's", `"quoted"`, "$(echo x)", "`echo x`", "a;b", "*", "~", "=ls", `a\`, "é😀",
		"two\nlines", "\x1b[2J'", "\u202eab", "\xffa",
	} {
		word := ShellName(name)
		got, err := exec.CommandContext(t.Context(), "bash", "-c", "printf %s "+word).Output()
		if err != nil || string(got) != name || protocol.Printable(word) != word {
			t.Errorf("%q is quoted as %q, which the shell reads as %q: %v", name, word, got, err)
		}
	}
	for name, want := range map[string]string{"--all": "-- --all", "other\x00": "NAME"} {
		if got := ShellName(name); got != want {
			t.Errorf("%q is quoted as %q, want %q", name, got, want)
		}
	}
	for name, want := range map[string]string{"t": "t --as u", "-t": "--as u -- -t"} {
		if got := ShellName(name, "--as", "u"); got != want {
			t.Errorf("%q with a flag is %q, want %q", name, got, want)
		}
	}
}
