// Command ottla is the broker and its tools in one binary.
//
// `ottla serve` runs a node. The other commands are Kafka clients that work against any broker, or
// offline tools that read a data directory (dump, log, import). Results go to standard output, as
// tables or, with --output json, as JSON. Progress, warnings and logs go to standard error.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/limits"
)

func main() {
	// The first signal starts a clean shutdown. It also restores the default action, so that a
	// second signal ends the process at once.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	log.SetOutput(stderr) // for slog.Default and for libraries
	limits.TuneGC()
	root := newRoot()
	checkBuiltInCommands(root)
	err := root.ExecuteContext(ctx)
	os.Exit(report(stderr, err, ctx.Err() != nil))
}

// report prints a command's error and returns the exit code: 130 if a signal has stopped the command.
func report(stderr io.Writer, err error, signaled bool) int {
	switch {
	case err == nil:
		return 0
	case signaled && (errors.Is(err, context.Canceled) || errors.Is(err, kgo.ErrClientClosed)):
		if stopped, ok := errors.AsType[*interruptedError](err); ok {
			fmt.Fprintln(stderr, "ottla:", stopped)
		}
		return 130
	}
	fmt.Fprintln(stderr, "ottla:", err)
	return 1
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "ottla",
		Short: "A Kafka broker and its command-line tools in one binary",
		Long: `ottla is a Kafka broker and its command-line tools in one binary.

"ottla serve" runs a node and needs no configuration. "ottla demo" runs a throw-away one with sample
data. Both have a web console, at http://127.0.0.1:9080/. Most other commands are clients of the
brokers given with --brokers, by default 127.0.0.1:9092.

A duration is written as 500ms, 30s, 10m, 12h, 7d or 1d12h. So can the value of a config whose
name ends in a unit of time, such as retention.ms=7d.`,
		Example: `  ottla serve
  seq 1000 | ottla produce numbers
  ottla consume numbers --exit-at-end`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.SetOut(stdout)
	root.SetErr(stderr)
	addGroup(root, "Run", newServe(), newDemo())
	addGroup(root, "Work with records", newProduce(), newConsume(), newTopic(), newGroup(), newQueue(), newSchema(),
		newTable(), newTxn(), newTrash())
	addGroup(root, "Operate a cluster", newCluster(), newTop(), newDoctor(), newConfig(), newStorage(),
		newBackup(), newQuota(), newApply(), newExport())
	addGroup(root, "Secure a cluster", newSecurity(), newUser(), newACL(), newTeam())
	addGroup(root, "Move from Kafka", newMirror(), newImport())
	addGroup(root, "Inspect files, without a running node", newLog(), newDump())
	root.AddCommand(newVersion())
	root.Version = versionLine()
	root.Flags().Bool("version", false, "print the version and commit")
	root.SetHelpFunc(printHelp)
	explainUsageErrors(root)
	explainOutages(root)
	checkFlags(root)
	refuseSecretArguments(root)
	return root
}
