package main

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"
)

const (
	dialTimeout = 5 * time.Second
	// stopTimeout is how long a command has to end after the shell has passed a signal on to it.
	stopTimeout = time.Minute
	// notFound is the status of a command that the image lacks, or of a form of it that the image lacks.
	notFound = interp.ExitStatus(127)
)

// shell runs `sh [-eux] -c SCRIPT`, `sh FILE`, or a script on standard input. It is not interactive.
func shell(args []string) error {
	flags := pflag.NewFlagSet("sh", pflag.ContinueOnError)
	flags.SetInterspersed(false)
	inline := flags.BoolP("command", "c", false, "the first argument is the script")
	flags.BoolP("login", "l", false, "has no effect")
	options := flags.StringArrayP("option", "o", nil, "a shell option, such as pipefail")
	for short, long := range map[string]string{"e": "errexit", "u": "nounset", "x": "xtrace"} {
		flags.BoolFuncP(long, short, "the shell option "+long, func(string) error {
			*options = append(*options, long)
			return nil
		})
	}
	if err := flags.Parse(args); err != nil {
		return err
	}
	script, args, err := readScript(flags.Args(), *inline)
	if err != nil {
		return err
	}
	var params []string
	for _, option := range *options {
		params = append(params, "-o", option)
	}
	var skipped atomic.Pointer[string]
	var running sync.RWMutex // each command holds it for reading
	var traps signalTraps
	runner, err := interp.New(
		interp.StdIO(os.Stdin, os.Stdout, os.Stderr),
		interp.Params(append(append(params, "--"), args...)...),
		interp.OpenHandler(openFileOrSocket),
		interp.CallHandler(func(_ context.Context, args []string) ([]string, error) {
			if args[0] == "ulimit" {
				return append([]string{ulimitCommand}, args[1:]...), nil
			}
			return traps.rewrite(args), nil
		}),
		interp.ExecHandlers(withUlimit, awaitCopiedScripts, noteSkippedTools(&skipped)),
		interp.ExecHandlers(func(interp.ExecHandlerFunc) interp.ExecHandlerFunc {
			return func(ctx context.Context, args []string) error {
				running.RLock()
				defer running.RUnlock()
				return interp.DefaultExecHandler(stopTimeout)(ctx, args)
			}
		}),
	)
	if err != nil {
		return err
	}
	ctx, stop := traps.notify()
	defer stop()
	err = runner.Run(ctx, script)
	if ctx.Err() != nil {
		// The container ends with the shell, so a node in the background must finish its shutdown first.
		running.Lock()
		traps.stopped.Store(true)
		running.Unlock()
		err = traps.run(runner, err)
	}
	if err != nil || skipped.Load() == nil {
		return err
	}
	return unsupported("the script fails because " + *skipped.Load() + " did nothing")
}

// noteSkippedTools stores the name of a Kafka tool that is missing or has refused its options.
// Set-up jobs rarely check each command, and one that has not created its ACLs must not succeed.
func noteSkippedTools(skipped *atomic.Pointer[string]) func(interp.ExecHandlerFunc) interp.ExecHandlerFunc {
	return func(next interp.ExecHandlerFunc) interp.ExecHandlerFunc {
		return func(ctx context.Context, args []string) error {
			err := next(ctx, args)
			if name := filepath.Base(args[0]); errors.Is(err, notFound) && strings.HasPrefix(name, "kafka-") {
				skipped.CompareAndSwap(nil, &name)
			}
			return err
		}
	}
}

// readScript parses the script that the shell's arguments name, and returns it with its own arguments.
func readScript(args []string, inline bool) (*syntax.File, []string, error) {
	name, source := "sh", io.Reader(os.Stdin)
	switch {
	case inline && len(args) == 0:
		return nil, nil, errors.New("-c needs a script")
	case inline:
		source, args = strings.NewReader(args[0]), args[1:]
		if len(args) > 0 {
			name, args = args[0], args[1:]
		}
	case len(args) > 0:
		text, err := os.ReadFile(args[0])
		if err != nil {
			return nil, nil, err
		}
		name, source, args = args[0], strings.NewReader(string(text)), args[1:]
	}
	script, err := syntax.NewParser().Parse(source, name)
	return script, args, err
}

// openFileOrSocket gives redirections Bash's /dev/tcp/HOST/PORT.
func openFileOrSocket(ctx context.Context, path string, flag int, mode os.FileMode) (io.ReadWriteCloser, error) {
	address, isSocket := strings.CutPrefix(path, "/dev/tcp/")
	if !isSocket {
		return interp.DefaultOpenHandler()(ctx, path, flag, mode)
	}
	host, port, _ := strings.Cut(address, "/")
	conn, err := dialPort(host, port, dialTimeout)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err} // any other error would end the script
	}
	defer conn.Close()
	return conn.(*net.TCPConn).File() // commands take only files as their standard input
}
