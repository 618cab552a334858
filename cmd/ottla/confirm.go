package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
)

// cancelTime is how long a person has to stop a command that cannot ask.
const cancelTime = 10 * time.Second

// withYes adds the flag that confirmLoss reads.
func withYes(c *cobra.Command) *cobra.Command {
	c.Flags().Bool("yes", false, "do not ask before records are deleted; the command asks only on a terminal")
	return c
}

// confirmLoss prints what a change would delete, if anything. It asks a person, and lets a script go ahead.
func confirmLoss(c *cobra.Command, forecast ...string) error {
	if len(forecast) == 0 || printsJSON(c) {
		return nil
	}
	warnEach(c, forecast)
	if c.Flag("yes").Value.String() == "true" || !leadsTerminal(c) {
		return nil
	}
	if !hasOwnTerminal() {
		return askForYes(c, c.ErrOrStderr(), "Type yes to go on: ")
	}
	fmt.Fprintf(c.ErrOrStderr(), "Press Ctrl-C within %v to cancel. --yes skips this pause.\n", cancelTime)
	if !retry.Sleep(c.Context(), cancelTime) {
		return interrupted(c.Context(), "nothing was changed")
	}
	return nil
}

// printsJSON reports whether a program reads the output. It may read standard error together with it.
func printsJSON(c *cobra.Command) bool {
	format := c.Flag("output")
	return format != nil && format.Value.String() == "json"
}

// leadsTerminal reports whether all streams are a terminal whose foreground process group this process leads. An
// interactive shell makes a group for each command. The commands of a script stay in the script's group.
func leadsTerminal(c *cobra.Command) bool {
	leader := os.Getpid()
	if isRunBySudo() { // without use_pty, sudo stays the leader
		leader = unix.Getpgrp()
	}
	for _, stream := range []any{c.InOrStdin(), c.OutOrStdout(), c.ErrOrStderr()} {
		file, ok := fileOf(stream)
		if !ok {
			return false
		}
		group, err := unix.IoctlGetInt(int(file.Fd()), unix.TIOCGPGRP)
		if err != nil || group != leader {
			return false
		}
	}
	return true
}

// hasOwnTerminal reports whether the terminal was made for this command, as by "docker exec -t", "ssh -t" or sudo.
// Nothing then tells a person from a script.
func hasOwnTerminal() bool {
	session, err := unix.Getsid(0)
	return err != nil || session == os.Getpid() || isRunBySudo()
}

func isRunBySudo() bool {
	program, _, _ := strings.Cut(os.Getenv("SUDO_COMMAND"), " ")
	return filepath.Base(program) == filepath.Base(os.Args[0])
}

// askForYes returns an error unless the next line of standard input agrees.
func askForYes(c *cobra.Command, w io.Writer, question string) error {
	fmt.Fprint(w, question)
	answer, err := interruptibly(c.Context(), func() (string, error) {
		lines := bufio.NewScanner(c.InOrStdin())
		lines.Scan() // without a line the answer is empty, which declines
		return strings.ToLower(strings.TrimSpace(lines.Text())), lines.Err()
	})
	if err == nil && (answer == "yes" || answer == "y") {
		return nil
	}
	fmt.Fprintln(w)
	return errors.New("not confirmed, and nothing was changed; answer yes, or pass --yes")
}

// connectionFlags returns the flags with which a suggested command reaches the same cluster. None holds a secret.
func connectionFlags(c *cobra.Command) (words []string) {
	c.InheritedFlags().VisitAll(func(f *pflag.Flag) {
		value := f.Value.String()
		if list, ok := f.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		if f.Changed {
			words = append(words, "--"+f.Name+"="+admin.ShellQuote(value))
		}
	})
	return words
}
