//go:build deploy && linux

package deploy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"runtime"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

// network is a bridge in a network namespace of its own, which has no route to anywhere else. That namespace plays the
// machine on which the containers run, and the tests' clients connect from it.
type network struct {
	t     *testing.T
	name  string
	hosts int
}

var namespaceCount atomic.Int32

func newNamespace(t *testing.T) string {
	name := fmt.Sprintf("ottla-%d-%d", os.Getpid(), namespaceCount.Add(1))
	mustRun(t, "ip", "netns", "add", name)
	t.Cleanup(func() { mustRun(t, "ip", "netns", "delete", name) })
	mustRun(t, "ip", "-n", name, "link", "set", "lo", "up")
	return name
}

const machineAddress = "10.77.0.1"

func newNetwork(t *testing.T) *network {
	n := &network{t: t, name: newNamespace(t), hosts: 1}
	mustRun(t, "ip", "-n", n.name, "link", "add", "br0", "up", "type", "bridge")
	mustRun(t, "ip", "-n", n.name, "address", "add", machineAddress+"/24", "dev", "br0")
	return n
}

// addHost returns a new namespace on the bridge, and its address.
func (n *network) addHost() (namespace, address string) {
	n.hosts++
	namespace, address = newNamespace(n.t), fmt.Sprint("10.77.0.", n.hosts)
	port := fmt.Sprint("port", n.hosts)
	mustRun(n.t, "ip", "-n", n.name, "link", "add", port, "up", "master", "br0",
		"type", "veth", "peer", "name", "eth0", "netns", namespace)
	mustRun(n.t, "ip", "-n", namespace, "address", "add", address+"/24", "dev", "eth0")
	mustRun(n.t, "ip", "-n", namespace, "link", "set", "eth0", "up")
	return namespace, address
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// dialer connects from the machine's namespace, to the addresses of routes and no others. A route stands for a
// published port or a Kubernetes service.
func (n *network) dialer(routes map[string]string) dialFunc {
	return func(ctx context.Context, _, address string) (conn net.Conn, err error) {
		target, ok := routes[address]
		if !ok {
			return nil, fmt.Errorf("%s is not one of the published addresses %v", address, routes)
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
			var namespace *os.File
			if namespace, err = os.Open("/run/netns/" + n.name); err != nil {
				return
			}
			if err = errors.Join(unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET), namespace.Close()); err == nil {
				conn, err = new(net.Dialer).DialContext(ctx, "tcp", target)
			}
		}()
		<-done
		return conn, err
	}
}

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
