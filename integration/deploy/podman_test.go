//go:build deploy && linux

package deploy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// imageName is what the Compose files and the chart call the image.
const imageName = "ottla:1.1.0"

// engine is a podman with storage of its own, in a network namespace that has no route to anywhere else. That namespace
// plays the machine: podman's bridges, firewall rules and published ports are in it, and so are the tests' clients.
type engine struct {
	t            *testing.T
	dir, machine string
}

// podman's default limits are above what a sandbox may grant. Its bridge takes the lowest MAC address of the
// containers that come and go, so they must not cache the gateway's for long: DNS would stall for up to a minute.
const containersConf = `[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
default_sysctls = [
  "net.ipv4.neigh.eth0.base_reachable_time_ms=200", "net.ipv4.neigh.eth0.delay_first_probe_time=0",
  "net.ipv4.neigh.eth0.ucast_solicit=0",
]
log_driver = "k8s-file"
[network]
network_backend = "netavark"
network_config_dir = "DIR/networks"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
lock_type = "file"
exit_command_delay = 1 # seconds for which conmon outlives an exec through the API
tmp_dir = "DIR/tmp"
`

const storageConf = `[storage]
driver = "overlay"
graphroot = "DIR/root"
runroot = "DIR/run"
[storage.options.overlay]
skip_mount_home = "true"
`

// newMachine returns the id of a process that holds a new network namespace, and a mount namespace with an empty /run.
// podman keeps its addresses and DNS records there, wherever its storage is.
func newMachine(t *testing.T, dir string) string {
	writeFile(t, dir+"/resolv.conf", "nameserver 10.88.0.1\n") // podman's default gateway, where no server listens
	holder := exec.Command("unshare", "--net", "--mount", "sh", "-ec",
		`mount --bind "$0/resolv.conf" /etc/resolv.conf; mount -t tmpfs tmpfs /run; ip link set lo up; echo; exec cat`, dir)
	holder.Stderr = os.Stderr
	stdin, err := holder.StdinPipe()
	noError(t, err)
	stdout, err := holder.StdoutPipe()
	noError(t, err)
	noError(t, holder.Start())
	t.Cleanup(func() { noError(t, errors.Join(stdin.Close(), holder.Wait())) })
	_, err = stdout.Read(make([]byte, 1))
	noError(t, err)
	return fmt.Sprint(holder.Process.Pid)
}

// newEngine returns an engine that has the image of the archive.
func newEngine(t *testing.T, archive string) *engine {
	e := newEmptyEngine(t)
	loaded := strings.Fields(e.podman("load", "--quiet", "--input", archive))
	e.podman("tag", loaded[len(loaded)-1], "docker.io/library/"+imageName)
	return e
}

func newEmptyEngine(t *testing.T) *engine {
	dir, err := os.MkdirTemp("", "ottla-podman") // t.TempDir is too long for podman's sockets
	noError(t, err)
	t.Cleanup(func() {
		// conmon runs podman once more after a container or an exec has ended, which creates the storage again.
		retry(t, "the end of podman's processes", func() error { return noProcessNames(dir) })
		noError(t, os.RemoveAll(dir))
	})
	writeFile(t, dir+"/containers.conf", strings.ReplaceAll(containersConf, "DIR", dir))
	writeFile(t, dir+"/storage.conf", strings.ReplaceAll(storageConf, "DIR", dir))
	writeFile(t, dir+"/docker/config.json", "{}")
	e := &engine{t: t, dir: dir, machine: newMachine(t, dir)}
	t.Cleanup(func() {
		if t.Failed() {
			for name := range strings.FieldsSeq(e.podman("ps", "--all", "--format", "{{.Names}}")) {
				t.Logf("log of %s:\n%s", name, container{e, name}.log())
			}
		}
		e.podman("pod", "rm", "--all", "--force", "--time", "0")
		e.podman("rm", "--all", "--force", "--time", "0")
	})
	return e
}

// noProcessNames fails if the storage below dir is in the arguments of a running process.
func noProcessNames(dir string) error {
	files, err := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		// A file that cannot be read belongs to a process that has ended.
		if args, _ := os.ReadFile(file); strings.Contains(string(args), dir+"/root") {
			return fmt.Errorf("still running: %q", args)
		}
	}
	return err
}

// command runs a program on the engine's machine.
func (e *engine) command(args ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", slices.Concat([]string{"--target", e.machine, "--net", "--mount", "--wd"}, args)...)
	cmd.Env = append(os.Environ(), "CONTAINERS_CONF="+e.dir+"/containers.conf",
		"CONTAINERS_STORAGE_CONF="+e.dir+"/storage.conf", "DOCKER_HOST=unix://"+e.dir+"/api.sock",
		"DOCKER_CONFIG="+e.dir+"/docker", "DOCKER_CONTEXT=",
		"AARDVARK_NO_PROXY=1") // podman's DNS server knows the containers, and forwards no other name
	return cmd
}

func (e *engine) run(args ...string) string {
	e.t.Helper()
	out, err := outputOf(e.command(args...))
	if err != nil {
		e.t.Fatalf("%s: %v", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(out)
}

func (e *engine) podman(args ...string) string {
	e.t.Helper()
	return e.run(slices.Concat([]string{"podman"}, args)...)
}

// serveAPI serves Docker's API at DOCKER_HOST, for Compose and Testcontainers.
func (e *engine) serveAPI() {
	service := e.command("podman", "system", "service", "--time", "0", "unix://"+e.dir+"/api.sock")
	noError(e.t, service.Start())
	e.t.Cleanup(func() { noError(e.t, errors.Join(service.Process.Signal(syscall.SIGTERM), service.Wait())) })
	retry(e.t, "podman's API", func() error {
		return fetchOK(func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("unix", e.dir+"/api.sock")
		}, "http://podman/_ping")
	})
}

// dial connects from the engine's machine, to localhost or an IP address.
func (e *engine) dial(ctx context.Context, _, address string) (net.Conn, error) {
	return dialFrom(ctx, e.machine, address)
}

// dialFrom connects to an IP address from the network namespace of a process.
func dialFrom(ctx context.Context, pid, address string) (conn net.Conn, err error) {
	target, err := netip.ParseAddrPort(strings.Replace(address, "localhost:", "127.0.0.1:", 1))
	if err != nil {
		return nil, fmt.Errorf("%s is not reachable from outside the containers: %w", address, err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
		var namespace *os.File
		if namespace, err = os.Open("/proc/" + pid + "/ns/net"); err != nil {
			return
		}
		if err = errors.Join(unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET), namespace.Close()); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", target.String())
		}
	}()
	<-done
	return conn, err
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// fetchOK succeeds if a GET of the URL answers 200.
func fetchOK(dial dialFunc, url string) error {
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	response, err := client.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	return nil
}

type container struct {
	*engine
	name string
}

// start is `podman run --detach`.
func (e *engine) start(name string, args ...string) container {
	e.t.Helper()
	e.podman(slices.Concat([]string{"run", "--detach", "--pull", "never", "--name", name}, args)...)
	return container{e, name}
}

func (c container) exec(args ...string) (string, error) {
	return outputOf(c.command(slices.Concat([]string{"podman", "exec", c.name}, args)...))
}

func (c container) mustExec(args ...string) string {
	c.t.Helper()
	out, err := c.exec(args...)
	noError(c.t, err)
	return out
}

func (c container) log() string {
	out, err := c.command("podman", "logs", c.name).CombinedOutput()
	noError(c.t, err)
	return string(out)
}

func (c container) awaitLog(text string) {
	c.t.Helper()
	retry(c.t, "log of "+c.name, func() error {
		if !strings.Contains(c.log(), text) {
			return fmt.Errorf("it lacks %q", text)
		}
		return nil
	})
}

// stop wants the container to end cleanly on SIGTERM.
func (c container) stop() {
	c.t.Helper()
	c.podman("stop", "--time", "120", c.name)
	if state := c.podman("inspect", "--format", "{{.State.ExitCode}} {{.State.OOMKilled}}", c.name); state != "0 false" {
		c.t.Errorf("exit code and OOM kill of %s: %s\n%s", c.name, state, c.log())
	}
}

// imageCheck is the image's health check. podman ignores that of an OCI image.
var imageCheck = []string{"CMD", "/usr/bin/ottla-ready"}

// awaitHealthy runs a health check in Docker's form until it passes. podman needs systemd to schedule checks itself.
func (c container) awaitHealthy(check []string) {
	c.t.Helper()
	command := check[1:]
	if check[0] == "CMD-SHELL" {
		command = []string{"/bin/sh", "-c", check[1]}
	}
	retry(c.t, "health check of "+c.name, func() error {
		_, err := c.exec(command...)
		return err
	})
}
