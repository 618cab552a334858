package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"
)

// This file adds what the interpreter lacks: traps for signals, and ulimit.

// stopSignals are the signals that end a script, by their names and numbers.
var stopSignals = map[string]syscall.Signal{
	"HUP": syscall.SIGHUP, "INT": syscall.SIGINT, "QUIT": syscall.SIGQUIT, "TERM": syscall.SIGTERM,
	"1": syscall.SIGHUP, "2": syscall.SIGINT, "3": syscall.SIGQUIT, "15": syscall.SIGTERM,
}

// signalTraps runs a signal's trap after the signal has stopped the script and its commands.
type signalTraps struct {
	actions  sync.Map       // the text of the trap, by syscall.Signal
	received syscall.Signal // set before the context of notify ends
	stopped  atomic.Bool    // the script's commands have ended
}

// notify returns a context that the first of stopSignals ends.
func (t *signalTraps) notify() (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 1)
	for _, s := range stopSignals {
		signal.Notify(signals, s)
	}
	go func() {
		if s, ok := <-signals; ok {
			t.received = s.(syscall.Signal)
			cancel()
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		close(signals)
		cancel()
	}
}

// rewrite takes the signals out of a trap command, and leaves the rest to the interpreter.
func (t *signalTraps) rewrite(args []string) []string {
	if t.stopped.Load() && (args[0] == "kill" || args[0] == "wait") {
		return []string{"true"} // the shell has already passed the signal on, and waited
	}
	if args[0] != "trap" || len(args) < 3 {
		return args
	}
	action, names := args[1], args[2:]
	if action == "--" {
		action, names = names[0], names[1:]
	}
	rest := []string{"trap", "--", action}
	for _, name := range names {
		if s, ok := stopSignals[strings.TrimPrefix(strings.ToUpper(name), "SIG")]; ok {
			t.actions.Store(s, action)
		} else if name == "0" {
			rest = append(rest, "EXIT")
		} else {
			rest = append(rest, name)
		}
	}
	if len(rest) == 3 {
		return []string{"true"}
	}
	return rest
}

// run runs the trap of the received signal, and returns the shell's result. scriptErr is the script's.
func (t *signalTraps) run(runner *interp.Runner, scriptErr error) error {
	action, ok := t.actions.Load(t.received)
	if !ok || action == "-" {
		return scriptErr
	}
	script, err := syntax.NewParser().Parse(strings.NewReader(action.(string)), "trap")
	if err != nil {
		return err
	}
	if err := runner.Run(context.Background(), script); err != nil || runner.Exited() {
		return err
	}
	return interp.ExitStatus(128 + t.received) // an interrupted job has not succeeded
}

// ulimitCommand replaces the name ulimit, which the interpreter would refuse as a built-in that it lacks.
const ulimitCommand = "builtin ulimit"

func withUlimit(next interp.ExecHandlerFunc) interp.ExecHandlerFunc {
	return func(ctx context.Context, args []string) error {
		if args[0] != ulimitCommand {
			return next(ctx, args)
		}
		if err := ulimit(args[1:], interp.HandlerCtx(ctx).Stdout); err != nil {
			fmt.Fprintln(interp.HandlerCtx(ctx).Stderr, "ulimit:", err)
			return interp.ExitStatus(1)
		}
		return nil
	}
}

// ulimit prints or sets a limit of the whole shell, which later commands inherit.
func ulimit(args []string, out io.Writer) error {
	flags := pflag.NewFlagSet("ulimit", pflag.ContinueOnError)
	soft, hard := flags.BoolP("soft", "S", false, ""), flags.BoolP("hard", "H", false, "")
	files, core := flags.BoolP("files", "n", false, ""), flags.BoolP("core", "c", false, "")
	resource, unit := syscall.RLIMIT_NOFILE, uint64(1)
	switch err := flags.Parse(args); {
	case err != nil, flags.NArg() > 1, *files == *core:
		return errors.New("this image has only ulimit [-H|-S] -c|-n [LIMIT]")
	case *core:
		resource, unit = syscall.RLIMIT_CORE, 1024
	}
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(resource, &limit); err != nil {
		return err
	}
	value := uint64(math.MaxUint64)
	if flags.NArg() == 0 {
		current, text := limit.Cur, "unlimited"
		if *hard {
			current = limit.Max
		}
		if current != math.MaxUint64 {
			text = strconv.FormatUint(current/unit, 10)
		}
		_, err := fmt.Fprintln(out, text)
		return err
	}
	if text := flags.Arg(0); text != "unlimited" {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil || n > math.MaxUint64/unit {
			return fmt.Errorf("invalid limit %q", text)
		}
		value = n * unit
	}
	if *soft || !*hard {
		limit.Cur = value
	}
	if *hard || !*soft {
		limit.Cur, limit.Max = min(limit.Cur, value), value
	}
	if err := syscall.Setrlimit(resource, &limit); err != nil {
		return fmt.Errorf("cannot set the limit: %w; raise it with the container's ulimits", err)
	}
	return nil
}
