//go:build deploy && linux

package deploy

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

const (
	chart = repository + "/deploy/helm/ottla"
	// nodeAddress is that of the only Kubernetes node, and of its DNS server.
	nodeAddress = "10.200.0.1"
	// earlierRelease is the commit whose image and chart an upgrade starts from.
	earlierRelease = "3a787ce9"
)

var kubernetesFlag = flag.String("kubernetes", "",
	"use the cluster that `./kubernetes up DIR` has started, and the image that has been loaded into it")

// TestKubernetes runs the chart on a real Kubernetes. Each case has a namespace of its own.
func TestKubernetes(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, for containers and namespaces")
	}
	k := startKubernetes(t)
	t.Run("drain", func(t *testing.T) { testDrain(k.newRelease(t)) }) // alone, because it cordons the node
	for _, c := range []struct {
		name string
		test func(*release)
	}{
		{"scaling", testScaling},
		{"losses", testLosses},
		{"settings", testSettings},
		{"upgrade", testUpgrade},
		{"secured", testSecured},
		{"rendered", testRenderedSync},
		{"restore", testRestore},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.test(k.newRelease(t))
		})
	}
}

// kubernetes is a cluster of the script with that name. It has no route out of its own namespaces.
type kubernetes struct {
	dir string
	pid string // of a process in those namespaces
}

func startKubernetes(t *testing.T) *kubernetes {
	k := &kubernetes{dir: *kubernetesFlag}
	if k.dir == "" {
		k.dir = repository + "/bin/kubernetes" // keeps the programs between runs
		image := buildImage(t, repository, t.TempDir(), "1.1.0")
		mustRun(t, k.script("down")...) // what an interrupted run has left
		t.Cleanup(func() { mustRun(t, k.script("down")...) })
		mustRun(t, k.script("up")...)
		mustRun(t, k.script("load", image)...)
	}
	k.pid = strings.TrimSpace(mustRun(t, k.script("pid")...))
	mustRun(t, k.script("run", "kubectl", "label", "--overwrite", "node/node", "topology.kubernetes.io/zone=north")...)
	return k
}

func (k *kubernetes) script(command string, args ...string) []string {
	return append([]string{"./kubernetes", command, k.dir}, args...)
}

// command prepares a program that runs on the node.
func (k *kubernetes) command(args ...string) *exec.Cmd {
	line := k.script("run", args...)
	return exec.Command(line[0], line[1:]...)
}

// dial connects from the node, and resolves names with the cluster's DNS.
func (k *kubernetes) dial(ctx context.Context, _, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second) // the address of a deleted pod drops all packets
	defer cancel()
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if net.ParseIP(host) == nil {
		resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialFrom(ctx, k.pid, nodeAddress+":53")
		}}
		found, err := resolver.LookupIP(ctx, "ip4", host+".")
		if err != nil {
			// Clients retry a failed lookup only in the form that net.Dialer gives it.
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
		}
		host = found[0].String()
	}
	return dialFrom(ctx, k.pid, net.JoinHostPort(host, port))
}

// buildImage returns the image archive of a source tree. It builds one unless the directory out has it.
func buildImage(t *testing.T, source, out, version string) string {
	out, err := filepath.Abs(out)
	noError(t, err)
	if _, err := os.Stat(out + "/SHA256SUMS"); err != nil {
		mustRun(t, "go", "run", "-C", source, "./deploy/dist", "-out", out, "-version", version, "linux/"+runtime.GOARCH)
	}
	return fmt.Sprintf("%s/ottla_%s_linux_%s.oci.tar", out, version, runtime.GOARCH)
}

// loadEarlierRelease returns that release's chart, and the tag of its image.
func (k *kubernetes) loadEarlierRelease(t *testing.T) (chart, tag string) {
	source := t.TempDir()
	mustRun(t, "bash", "-o", "pipefail", "-c", `git -C "$0" archive "$1" | tar -x -C "$2"`,
		repository, earlierRelease, source)
	tag = "1.0.0-" + earlierRelease
	mustRun(t, k.script("load", buildImage(t, source, filepath.Join(k.dir, earlierRelease), tag))...)
	return source + "/deploy/helm/ottla", tag
}
