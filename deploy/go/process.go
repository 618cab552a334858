package ottlatest

// This file runs the binary, and exchanges lines of JSON with it.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"
)

const keptWarningBytes = 4000

// Such a KEY=VALUE goes through the environment, because the binary refuses a secret among its arguments.
var mayBeSecret = regexp.MustCompile(
	`^[^=]*(password|passphrase|secret|token|credentials?|key|jaas\.config|users)=|://.*[@?]`)

// The binary resolves a reference such as ${env:NAME} in an argument, but not within a variable's value.
var reference = regexp.MustCompile(`\$\{[^}:]*:[^}]*\}`)

// findBinary looks beside this source file. After -trimpath or `go mod vendor`, it asks where go.mod has the module.
var findBinary = sync.OnceValues(func() (string, error) {
	platform := runtime.GOOS + "_" + runtime.GOARCH
	_, source, _, _ := runtime.Caller(0)
	path := filepath.Join(filepath.Dir(source), platform, "ottla")
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	list := exec.Command("go", "list", "-m", "-f", "{{.Replace.Dir}}", "ottlatest")
	list.Stderr = os.Stderr
	dir, err := list.Output()
	if err != nil {
		return "", fmt.Errorf("ottla: cannot find the module ottlatest, which has the binary: go list: %w", err)
	}
	path = filepath.Join(strings.TrimSpace(string(dir)), platform, "ottla")
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("ottla: unpack ottla_VERSION_%s.go.tgz too: %w", platform, err)
	}
	return path, nil
})

type process struct {
	endpoints Endpoints
	timeout   time.Duration
	stop      func() error // ends the process, and waits for it
	stopped   func() bool
	warnings  tail // read only after stop

	mu       sync.Mutex // pairs each command with its answer
	commands io.Writer
	stdout   *os.File
	answers  *json.Decoder
}

func (o Options) arguments() (args, env []string) {
	if o.Nodes == 0 {
		o.Nodes = 1
	}
	args = []string{"serve", "--throwaway", fmt.Sprint("--nodes=", o.Nodes)}
	for key, value := range o.Settings {
		if mayBeSecret.MatchString(key+"="+value) && !reference.MatchString(value) {
			variable := fmt.Sprint("SECRET_SETTING_", len(env))
			env = append(env, variable+"="+value)
			value = "${env:" + variable + "}"
		}
		args = append(args, "--set="+key+"="+value)
	}
	for flag, isSet := range map[string]bool{
		"--apply=" + o.Apply: o.Apply != "", "--secure": o.Secure, fmt.Sprint("--port=", o.Port): o.Port != 0,
		"--advertise=" + strings.Join(o.Advertise, ","): len(o.Advertise) > 0,
	} {
		if isSet {
			args = append(args, flag)
		}
	}
	return args, env
}

func start(o Options) (*process, error) {
	binary, err := findBinary()
	if err != nil {
		return nil, err
	}
	if o.Timeout == 0 {
		o.Timeout = time.Minute
	}
	args, env := o.arguments()
	ctx, cancel := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, binary, args...)
	p := &process{timeout: o.Timeout, stopped: func() bool { return ctx.Err() != nil }}
	cmd.Env, cmd.Stderr, cmd.WaitDelay = append(os.Environ(), env...), &p.warnings, o.Timeout
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // SIGKILL follows after WaitDelay
	p.stop = sync.OnceValue(func() error {
		cancel()
		if err := cmd.Wait(); err != nil && !errors.Is(err, context.Canceled) {
			return fmt.Errorf("ottla ended with %w", err)
		}
		return nil
	})
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return nil, errors.Join(fmt.Errorf("ottla: start: %w", err), p.stop())
	}
	p.commands, p.stdout, p.answers = stdin, stdout.(*os.File), json.NewDecoder(stdout)
	if err := p.read(&p.endpoints, p.timeout); err != nil {
		return nil, fmt.Errorf("ottla: start: %w", err)
	}
	p.endpoints.Brokers = strings.Split(p.endpoints.BootstrapServers, ",")
	return p, nil
}

// answer has the fields of every command's answer.
type answer struct {
	Error             string
	ID, Strikes, Node int
	Records           []Record
}

func (p *process) command(verb string, options []Option) (a answer, err error) {
	fields := map[string]any{"do": verb}
	for _, o := range options {
		fields[o.name] = o.value
	}
	waitMs, _ := fields["timeout_ms"].(int64)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped() {
		return a, fmt.Errorf("ottla: %s: the cluster has stopped", verb)
	}
	_ = json.NewEncoder(p.commands).Encode(fields) // if that fails, read reports how the process ended
	if err := p.read(&a, p.timeout+time.Duration(waitMs)*time.Millisecond); err != nil {
		return a, fmt.Errorf("ottla: %s: %w", verb, err)
	}
	if a.Error != "" {
		return a, fmt.Errorf("ottla: %s: %s", verb, a.Error)
	}
	return a, nil
}

// read decodes the next answer. Without one it stops the cluster: a late answer would go to the next command.
func (p *process) read(into any, timeout time.Duration) error {
	err := p.stdout.SetReadDeadline(time.Now().Add(timeout))
	if err == nil {
		err = p.answers.Decode(into)
	}
	if err == nil {
		return nil
	}
	err = errors.Join(fmt.Errorf("no answer: %w", err), p.stop())
	return fmt.Errorf("%w\n%s", err, p.warnings)
}

// tail passes the binary's warnings on to standard error, and keeps the last ones for an error's text.
type tail []byte

func (t *tail) Write(text []byte) (int, error) {
	*t = append(*t, text...)
	*t = (*t)[max(0, len(*t)-keptWarningBytes):]
	return os.Stderr.Write(text)
}
