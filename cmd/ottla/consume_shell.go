package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"ottla/internal/admin/groupadmin"
)

const (
	jobShell = "/bin/sh"
	// recordPrefix begins the variables that describe a job's record. No command or node reads them.
	recordPrefix = "OTTLA_RECORD_"
	// maxRecordVariables bounds the bytes of the key and the headers in the environment, so that no record
	// can keep the command from starting.
	maxRecordVariables = 64 << 10
	// The shell's exit statuses for a program that it cannot start.
	exitNotExecutable, exitNotFound = 126, 127
)

var errCannotStart = errors.New("cannot start the command of --exec")

// checkShellCommand finds the mistakes that show without running the command: its syntax, and its first
// program if a plain word names that.
func checkShellCommand(ctx context.Context, command string) error {
	if strings.TrimSpace(command) == "" {
		return fmt.Errorf("%w: it is empty", errCannotStart)
	}
	if out, err := exec.CommandContext(ctx, jobShell, "-n", "-c", command).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s (%w)", errCannotStart, bytes.TrimSpace(out), err)
	}
	first := regexp.MustCompile(`^\s*([\w./-]+)(\s*$|\s+[^\s(])`).FindStringSubmatch(command)
	if first == nil {
		return nil
	}
	_, err := exec.LookPath(first[1])
	if err == nil || !strings.Contains(first[1], "/") && // a builtin or a keyword
		exec.CommandContext(ctx, jobShell, "-c", `command -v "$0"`, first[1]).Run() == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errCannotStart, err)
}

// runShellCommand runs a job. The end of ctx kills the command and its children.
func runShellCommand(ctx context.Context, command string, job *groupadmin.Job) error {
	cmd := exec.CommandContext(ctx, jobShell, "-c", command)
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, recordPrefix) })
	cmd.Env = append(inherited, recordVariables(job)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(job.Record.Value), stdout, stderr
	// A pipe ends with the worker, and the command would take a part of the value for all of it. It has to
	// do where no file can be written, as in a read-only container.
	if input, err := unnamedFile(job.Record.Value); err == nil {
		defer input.Close()
		cmd.Stdin = input
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // or Ctrl-C in a terminal would reach the command too
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = stopGrace // a child in the background may keep the pipe open
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("%w: %w", errCannotStart, err)
	}
	err := cmd.Wait()
	switch cmd.ProcessState.ExitCode() {
	case 0:
		return nil
	case exitNotExecutable, exitNotFound:
		return fmt.Errorf("%w: %w", errCannotStart, err)
	}
	return err
}

// unnamedFile returns a temporary file that disappears when its last reader closes it.
func unnamedFile(content []byte) (*os.File, error) {
	f, err := os.CreateTemp("", "ottla-job-")
	if err != nil {
		return nil, err
	}
	if err = os.Remove(f.Name()); err == nil {
		_, err = f.WriteAt(content, 0)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// recordVariables describes a job's record. OMITTED counts the key and the headers that no variable can hold.
func recordVariables(job *groupadmin.Job) (variables []string) {
	r, free, omitted := job.Record, maxRecordVariables, 0
	set := func(name string, value any) {
		variables = append(variables, fmt.Sprint(recordPrefix, name, "=", value))
	}
	setIfFits := func(name string, value []byte) {
		switch size := len(recordPrefix) + len(name) + len(value); {
		case value == nil:
		case size > free || bytes.IndexByte(value, 0) >= 0:
			omitted++
		default:
			free -= size
			set(name, string(value))
		}
	}
	set("TOPIC", r.Topic)
	set("PARTITION", r.Partition)
	set("OFFSET", r.Offset)
	set("TIMESTAMP", r.Timestamp.UnixMilli())
	set("DELIVERY_COUNT", job.Deliveries)
	setIfFits("KEY", r.Key)
	headers := map[string][]byte{}
	for _, h := range r.Headers {
		headers[strings.Map(variableLetter, strings.ToUpper(h.Key))] = h.Value
	}
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		setIfFits("HEADER_"+name, headers[name])
	}
	set("OMITTED", omitted)
	return variables
}

func variableLetter(r rune) rune {
	if r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
		return r
	}
	return '_'
}
