package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/base/login"
)

// commandWatch holds the admin.Watch of a running command, from its first client on.
type commandWatch struct {
	command *cobra.Command
	stderr  io.Writer
	stop    context.CancelFunc // ends the command's context

	topics []string // that the command line names
	noted  sync.Once

	once  sync.Once
	watch *admin.Watch // nil if the command has made no client
	dial  admin.DialFunc
	user  login.Settings

	stopCoordinators func() // nil unless the command needs a coordinator and has made a client
}

type commandWatchKey struct{}

// readingCommands are the names of the commands that change nothing, or that report the outcome of
// their changes themselves. After an outage, every other command says what became of its change.
var readingCommands = []string{"list", "describe", "explain", "get", "consume", "produce",
	"check", "status", "flush", "verify", "export", "copy"}

// coordinatedCommands are the names of the commands whose subcommands wait for coordinators.
var coordinatedCommands = []string{"group", "queue", "txn"}

// removingCommands are the names of the commands that take the node of their argument out of the cluster.
var removingCommands = []string{"decommission", "unregister", "remove-voter"}

// explainOutages makes c and its subcommands warn of an outage, and name it in their errors.
func explainOutages(c *cobra.Command) {
	if run := c.RunE; run != nil && c.Name() != "serve" {
		c.RunE = func(c *cobra.Command, args []string) error {
			outer := c.Context()
			ctx, stop := context.WithCancel(outer)
			defer stop()
			w := &commandWatch{command: c, stderr: lockedWriter{new(sync.Mutex), c.ErrOrStderr()}, stop: stop}
			w.topics = namedTopics(c, args)
			c.SetContext(admin.WithOutage(context.WithValue(ctx, commandWatchKey{}, w), w.outage))
			err := w.finish(outer, run(c, args))
			return explainDenial(c, w.user, err)
		}
	}
	for _, sub := range c.Commands() {
		explainOutages(sub)
	}
}

// watchOf returns the watch of the command that ctx belongs to. A shell completion has none.
func watchOf(ctx context.Context) *commandWatch {
	w, _ := ctx.Value(commandWatchKey{}).(*commandWatch)
	return w
}

// options starts the watch if necessary, and returns the options that connect a client through it.
func (w *commandWatch) options(seeds admin.Seeds, user login.Settings) []kgo.Opt {
	if w == nil {
		return nil
	}
	w.once.Do(func() {
		w.user = user
		configured, err := kgo.NewClient(append(slices.Clone(seeds.Options), kgo.SeedBrokers(seeds.Addresses...))...)
		if err != nil {
			return // the caller's own client fails with the same error
		}
		w.dial = configured.OptValue(kgo.Dialer).(admin.DialFunc)
		configured.Close()
		// A signal does not end the watch, because some clients have work to finish after one.
		w.watch = admin.NewWatch(context.WithoutCancel(w.command.Context()), seeds, w.warn)
		context.AfterFunc(w.watch.Context(), w.stop)
		if c := w.command; c.HasParent() && slices.Contains(coordinatedCommands, c.Parent().Name()) {
			w.stopCoordinators = clusteradmin.WatchCoordinators(w.watch.Context(), seeds, func(message string) {
				fmt.Fprintf(w.stderr, "warning: %s.\n", message)
			})
		}
	})
	if w.watch == nil {
		return nil
	}
	return w.watch.Options(w.dial)
}

func (w *commandWatch) outage() admin.Outage {
	if w.watch == nil {
		return admin.Outage{}
	}
	return w.watch.Outage()
}

// start is admin.Watch.Start, for a client that has options.
func (w *commandWatch) start(cl *kgo.Client) (detour string) {
	if w == nil {
		return ""
	}
	return w.watch.Start(cl)
}

// persist lets the command wait for the end of an outage, as producers and consumers do.
func (w *commandWatch) persist() {
	if w != nil {
		w.watch.Persist()
	}
}

// persistIfHealthy is persist, unless the command has begun without a quorum.
func (w *commandWatch) persistIfHealthy() {
	if w != nil && !w.outage().Stale() {
		w.watch.Persist()
	}
}

func (w *commandWatch) warn(o admin.Outage) {
	if w.expects(o) {
		return
	}
	effect := o.Effect()
	if name := w.command.Name(); !o.Stale() && (name == "produce" || name == "consume") {
		effect = "Partitions without a leader wait for a new one."
	}
	fmt.Fprintf(w.stderr, "warning: %s. %s \"ottla cluster health\" shows what to do.\n", o.Cause(), effect)
}

// expects reports whether the outage is only that of the node which the command removes, and which the
// operator has been told to stop.
func (w *commandWatch) expects(o admin.Outage) bool {
	return slices.Contains(removingCommands, w.command.Name()) && !o.Stale() && len(o.Silent) == 1 &&
		w.command.Flags().Arg(0) == fmt.Sprint(o.Silent[0].Node)
}

// finish returns the command's error with its cause, and for a change with its outcome.
func (w *commandWatch) finish(outer context.Context, err error) error {
	if w.watch == nil {
		return admin.Plain(err)
	}
	if w.stopCoordinators != nil {
		w.stopCoordinators()
	}
	w.watch.Close()
	if outer.Err() != nil {
		return err
	}
	if err = w.watch.Explain(err); !w.watch.Outage().Any() || !admin.Unavailable(err) {
		return err
	}
	if slices.Contains(readingCommands, w.command.Name()) {
		return err
	}
	return fmt.Errorf("%w\n%s", err, w.watch.Outcome())
}
