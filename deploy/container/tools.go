package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/interp"
)

// parseSeconds reads a number of seconds, a duration such as 5s, or "infinity".
func parseSeconds(arg string) (time.Duration, error) {
	text := strings.Replace(arg, "infinity", "1000000h", 1)
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		text += "s"
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		return 0, fmt.Errorf("invalid time %q", arg)
	}
	return d, nil
}

func sleep(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: sleep SECONDS")
	}
	d, err := parseSeconds(args[0])
	time.Sleep(d)
	return err
}

// tail keeps a container running, and reads nothing.
func tail(args []string) error {
	if !slices.Contains([]string{"-f /dev/null", "-F /dev/null", "/dev/null -f"}, strings.Join(args, " ")) {
		return errors.New("this image has only tail -f /dev/null")
	}
	return sleep([]string{"infinity"})
}

// seq counts for the loops that retry a command. Without it they would run no turn, and succeed.
func seq(args []string, out io.Writer) error {
	if len(args) == 1 {
		args = []string{"1", args[0]}
	}
	if len(args) != 2 {
		return errors.New("this image has only seq [FIRST] LAST")
	}
	first, firstErr := strconv.Atoi(args[0])
	last, lastErr := strconv.Atoi(args[1])
	err := errors.Join(firstErr, lastErr)
	for i := first; err == nil && i <= last; i++ {
		_, err = fmt.Fprintln(out, i)
	}
	return err
}

// timeout runs a command, and ends it with the status 124 if it takes too long.
func timeout(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: timeout SECONDS COMMAND")
	}
	d, err := parseSeconds(args[0])
	if err != nil {
		return err
	}
	if d == 0 {
		return become(args[1:])
	}
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	cmd := exec.CommandContext(ctx, args[1], args[2:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	err = cmd.Run()
	if err != nil && ctx.Err() != nil {
		return interp.ExitStatus(124)
	}
	if failed := (*exec.ExitError)(nil); errors.As(err, &failed) {
		return interp.ExitStatus(failed.ExitCode())
	}
	return err
}

// netcat is `nc -z HOST PORT`, which succeeds if the port accepts a connection.
func netcat(args []string) error {
	flags := pflag.NewFlagSet("nc", pflag.ContinueOnError)
	scan := flags.BoolP("zero", "z", false, "only connect")
	flags.BoolP("verbose", "v", false, "has no effect")
	seconds := flags.IntP("wait", "w", int(dialTimeout.Seconds()), "timeout in seconds")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if !*scan || flags.NArg() != 2 {
		return errors.New("this image has only nc -z HOST PORT")
	}
	conn, err := dialPort(flags.Arg(0), flags.Arg(1), time.Duration(*seconds)*time.Second)
	if err != nil {
		return err
	}
	return conn.Close()
}

// dialPort connects for nc and /dev/tcp. Kafka opens a broker's ports only when it is ready, and health checks rely on
// that. A node opens them earlier, to find its cluster, so its own container treats them as closed until it is ready.
// The controllers' ports and the HTTP port count as open at once.
func dialPort(host, port string, limit time.Duration) (net.Conn, error) {
	conn, err := net.DialTimeout("tcp", net.JoinHostPort(host, port), limit)
	if err != nil {
		return nil, err
	}
	from, to := conn.LocalAddr().(*net.TCPAddr).IP, conn.RemoteAddr().(*net.TCPAddr).IP
	if !from.Equal(to) && !to.IsLoopback() || ":"+port == httpPort || isControllerPort(port) {
		return conn, nil
	}
	if notReady := notReadyError(""); errors.As(ready(nil), &notReady) {
		return nil, errors.Join(notReady, conn.Close())
	}
	return conn, nil
}

// isControllerPort reports whether the quorum's settings, in the variables or the mounted file, name the port.
func isControllerPort(port string) bool {
	settings := os.Environ()
	for _, file := range configFiles {
		if text, err := os.ReadFile(file); err == nil { // the node reports a file that cannot be read
			settings = append(settings, strings.Split(string(text), "\n")...)
		}
	}
	quorum := regexp.MustCompile(`(?i)controller[._]quorum[._].*:` + regexp.QuoteMeta(port) + `\b`)
	return slices.ContainsFunc(settings, quorum.MatchString)
}

// hostname prints the container's name, or with -i its first address.
func hostname(args []string) error {
	name, err := os.Hostname()
	if err != nil {
		return err
	}
	switch strings.Join(args, " ") {
	case "", "-f":
	case "-s":
		name, _, _ = strings.Cut(name, ".")
	case "-i":
		addresses, err := net.LookupHost(name)
		if err != nil {
			return err
		}
		name = addresses[0]
	default:
		return errors.New("this image has only hostname [-f|-i|-s]")
	}
	_, err = fmt.Println(name)
	return err
}

func cat(files []string) error {
	if len(files) == 0 {
		files = []string{"-"}
	}
	for _, name := range files {
		in := os.Stdin
		if name != "-" {
			var err error
			if in, err = os.Open(name); err != nil {
				return err
			}
			defer in.Close()
		}
		if _, err := io.Copy(os.Stdout, in); err != nil {
			return err
		}
	}
	return nil
}

// sed deletes lines from a file, as Testcontainers does with Confluent's start-up scripts.
func sed(args []string) error {
	if len(args) != 3 || args[0] != "-i" || !regexp.MustCompile(`^/[^/]+/d$`).MatchString(args[1]) {
		return errors.New("this image has only sed -i /PATTERN/d FILE")
	}
	pattern, err := regexp.Compile(extendedPattern(args[1][1 : len(args[1])-2]))
	if err != nil {
		return err
	}
	text, err := os.ReadFile(args[2])
	if err != nil {
		return err
	}
	kept := slices.DeleteFunc(slices.Collect(bytes.Lines(text)), func(line []byte) bool {
		return pattern.Match(bytes.TrimSuffix(line, []byte("\n")))
	})
	return os.WriteFile(args[2], bytes.Join(kept, nil), 0o644)
}
