package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"ottla/internal/admin"
)

// withYes adds the flag that confirmLoss reads.
func withYes(c *cobra.Command) *cobra.Command {
	c.Flags().Bool("yes", false, "do not ask before records are deleted; the command asks only on a terminal")
	return c
}

// confirmLoss prints what a change would delete, if anything. It asks a person, and lets a script go ahead.
func confirmLoss(c *cobra.Command, forecast ...string) error {
	warnEach(c, forecast)
	if len(forecast) == 0 || c.Flag("yes").Value.String() == "true" || !isInteractive(c) {
		return nil
	}
	return askForYes(c, c.ErrOrStderr(), "Type yes to go on: ")
}

// isInteractive needs all three streams, because a script that redirects one still inherits the others.
func isInteractive(c *cobra.Command) bool {
	for _, stream := range []any{c.InOrStdin(), c.OutOrStdout(), c.ErrOrStderr()} {
		if file, ok := stream.(*os.File); !ok || !term.IsTerminal(int(file.Fd())) {
			return false
		}
	}
	format := c.Flag("output")
	return format == nil || format.Value.String() != "json"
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
