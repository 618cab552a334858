// Command ottla is the broker and its tools in one binary.
//
// `ottla serve` runs a node; the other commands are clients that speak Kafka's protocol to any broker, or read files of a data folder (dump, log).
// main.go holds the command tree; one file per command. The commands print tables for people and, with --output json, one JSON value for scripts;
// what is said about the work itself (progress, warnings, logs) goes to standard error.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	// The first signal asks for an orderly end; after it the default action is back, so that a second one ends the process at once.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	err := newRoot().ExecuteContext(ctx)
	os.Exit(report(os.Stderr, err, ctx.Err() != nil))
}

// report prints a command's error and returns the exit code: 130 if a signal has stopped the command.
func report(stderr io.Writer, err error, signaled bool) int {
	switch {
	case err == nil:
		return 0
	case signaled && (errors.Is(err, context.Canceled) || errors.Is(err, kgo.ErrClientClosed)):
		if interrupted, ok := errors.AsType[*interruptedError](err); ok {
			fmt.Fprintln(stderr, "ottla:", interrupted)
		}
		return 130
	}
	fmt.Fprintln(stderr, "ottla:", err)
	return 1
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:           "ottla",
		Short:         "A Kafka broker in one binary, and its tools",
		Long:          "ottla is a Kafka broker in one binary. `ottla serve` runs a node with no configuration at all;\nthe other commands talk to any Kafka broker.",
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          cobra.NoArgs,
		RunE:          func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	root.AddCommand(newServe(), newTopic(), newGroup(), newTxn(), newConfig(), newCluster(), newProduce(), newConsume(), newDump(), newLog(), newImport(), newVersion())
	return root
}
