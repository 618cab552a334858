//go:build faults

package faults

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

// lan is a bridge with hosts on it, and the suite's own address. It lies in the suite's network namespace (main_test.go).
type lan struct {
	rig   *rig
	hosts int // so far
}

// bridge is the name of the one there is at a time.
const bridge = "faults"

// host is a network namespace with one address: what a node has of a machine of its own.
type host struct {
	rig     *rig
	address string
	port    string    // of the bridge
	holder  *exec.Cmd // a process that does nothing but be there
	exited  chan struct{}
}

// lan makes the bridge, once for a case.
func (r *rig) lan() *lan {
	r.Helper()
	if r.network == nil {
		r.Cleanup(func() {
			if _, err := shell("ip", "link", "del", bridge); err != nil {
				r.Errorf("the bridge stays: %v", err)
			}
		})
		// Without an address of its own, a bridge takes the lowest of its ports'. That changes when a host gets weather,
		// and a host whose ARP requests are reordered then answers the suite at an old address for about a minute.
		r.mustShell("ip", "link", "add", bridge, "address", "02:00:00:00:00:01", "type", "bridge")
		r.mustShell("ip", "addr", "add", "10.0.255.254/16", "dev", bridge)
		r.mustShell("ip", "link", "set", bridge, "up")
		r.network = &lan{rig: r}
	}
	return r.network
}

// host adds a host with the next address. It goes when release is called, or with the case.
func (l *lan) host() *host {
	r := l.rig
	r.Helper()
	l.hosts++
	h := &host{rig: r, address: fmt.Sprintf("10.0.%d.%d", l.hosts/200, 1+l.hosts%200), port: fmt.Sprintf("host%d", l.hosts), exited: make(chan struct{})}
	h.holder = exec.Command("sleep", "infinity")
	h.holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	r.must(h.holder.Start(), "network namespace")
	go func() {
		_ = h.holder.Wait() // it is killed
		close(h.exited)
	}()
	r.Cleanup(h.release)
	r.mustShell("ip", "link", "add", h.port, "type", "veth", "peer", "name", "eth0", "netns", fmt.Sprint(h.holder.Process.Pid))
	r.mustShell("ip", "link", "set", h.port, "master", bridge, "up")
	h.run("ip", "link", "set", "lo", "up")
	h.run("ip", "addr", "add", h.address+"/16", "dev", "eth0")
	h.run("ip", "link", "set", "eth0", "up")
	return h
}

// release takes the host away; the processes on it have ended. Its namespace may stay for a while, its port does not.
func (h *host) release() {
	_, _ = shell("ip", "link", "del", h.port) // it may have been released before
	_ = h.holder.Process.Kill()
	<-h.exited
}

// enter is the command line that runs what follows on the host.
func (h *host) enter() []string {
	return []string{"nsenter", fmt.Sprintf("--net=/proc/%d/ns/net", h.holder.Process.Pid)}
}

// shell runs a tool of the system on the host.
func (h *host) shell(args ...string) (string, error) {
	line := append(h.enter(), args...)
	return shell(line[0], line[1:]...)
}

func (h *host) run(args ...string) {
	h.rig.Helper()
	_, err := h.shell(args...)
	h.rig.must(err, "host %s", h.address)
}

// cut has what this host sends to another one vanish. The other way is another cut. The neighbour's hardware address is one that nobody has: so it needs no packet filter, and holds for connections that are there
// as well.
func (h *host) cut(to *host) {
	h.rig.Helper()
	h.run("ip", "neigh", "replace", to.address, "lladdr", "02:00:00:00:00:ff", "nud", "permanent", "dev", "eth0")
}

// heal ends a cut; there need not be one.
func (h *host) heal(to *host) {
	h.rig.Helper()
	found, err := h.shell("ip", "neigh", "show", "nud", "permanent", to.address, "dev", "eth0")
	h.rig.must(err, "cuts of host %s", h.address)
	if found != "" {
		h.run("ip", "neigh", "del", to.address, "dev", "eth0")
	}
}

// reset ends all connections of the host, as a middlebox does that has lost its state: both sides are told.
func (h *host) reset() {
	h.rig.Helper()
	h.run(resetting()...)
}

// resetting is the command line that ends the connections of a network namespace that match a filter, and no listener.
func resetting(filter ...string) []string {
	return append([]string{"ss", "-K", "-H", "-n", "-t", "state", "connected"}, filter...)
}

// hosts needs a network namespace for the suite, in which there can be others on a bridge: asked once, by trying.
var hosts need = sync.OnceValue(func() string {
	if os.Getenv(ownNetwork) == "" {
		return "needs root, network namespaces and the program ip"
	}
	if missing := tool("nsenter", "ss", "sleep")(); missing != "" {
		return missing
	}
	_, paired := shell("ip", "link", "add", "tried", "type", "veth", "peer", "name", "tried-too")
	_, bridged := shell("ip", "link", "add", bridge, "type", "bridge")
	if err := errors.Join(paired, bridged); err != nil {
		return "needs bridges: " + err.Error()
	}
	_, unpaired := shell("ip", "link", "del", "tried")
	_, unbridged := shell("ip", "link", "del", bridge)
	if err := errors.Join(unpaired, unbridged); err != nil {
		return "needs bridges: " + err.Error()
	}
	return ""
})

// resets needs a kernel that ends connections from outside: asked once, by trying.
var resets need = sync.OnceValue(func() string {
	if missing := hosts(); missing != "" {
		return missing
	}
	if err := tryReset(); err != nil {
		return "needs a kernel that resets connections: " + err.Error()
	}
	return ""
})

// tryReset resets a connection of the suite to itself.
func tryReset() error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return err
	}
	defer c.Close()
	command := resetting("dport", "=", strings.TrimPrefix(l.Addr().String(), "127.0.0.1"))
	if _, err := shell(command[0], command[1:]...); err != nil {
		return err
	}
	if err := c.SetReadDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNABORTED) && !errors.Is(err, syscall.ECONNRESET) {
		return fmt.Errorf("one that was to be reset gives %w", err)
	}
	return nil
}

// connectedTo is how many connections the host has with an address, as far as it knows.
func (h *host) connectedTo(address string) int {
	h.rig.Helper()
	out, err := h.shell("ss", "-H", "-n", "-t", "state", "established", "dst", address)
	h.rig.must(err, "connections of host %s", h.address)
	return len(strings.Fields(out)) / fieldsOfSocket
}

// fieldsOfSocket is what ss says of one connection of a known state: two queues, two addresses.
const fieldsOfSocket = 4
