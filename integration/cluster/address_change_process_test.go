package cluster

import (
	"context"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	launch "ottla/integration/process"
)

// unusedAddresses returns loopback addresses that were free a moment ago.
func unusedAddresses(t *testing.T, count int) (addresses []string) {
	t.Helper()
	for range count {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		addresses = append(addresses, l.Addr().String())
	}
	return addresses
}

// serveInCluster starts a node that cannot become ready alone. It returns at once; ready waits.
func serveInCluster(t *testing.T, data, address string, join []string) (p *process, ready func()) {
	t.Helper()
	cmd := command(t, "serve", "--data", data, "--listen", address, "--http", "", "--join", strings.Join(join, ","),
		"--bootstrap-expect", strconv.Itoa(len(join)), "--set", "ottla.ballast.bytes=0")
	cmd.Env = append(os.Environ(), "OTTLA_SECRET="+testSecret)
	p = launchProcess(t, cmd)
	p.kafka = address
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("the log of the node at %s:\n%s", address, p.stderr)
		}
	})
	return p, func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		p.printed(ctx, t, launch.ReadyPrefix)
	}
}

// One process is killed and restarts at a new address; then all three do.
func TestProcessesRejoinAtNewAddresses(t *testing.T) {
	data := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	addresses, running := make([]string, 3), make([]*process, 3)
	c := &cluster{t: t, nodes: make([]*node, 3)}
	startElsewhere := func(which ...int) {
		t.Helper()
		for k, address := range unusedAddresses(t, len(which)) {
			if p := running[which[k]]; p != nil {
				p.Kill()
			}
			addresses[which[k]] = address
		}
		var waits []func()
		for _, i := range which {
			p, ready := serveInCluster(t, data[i], addresses[i], addresses)
			running[i], c.nodes[i], waits = p, p.node(), append(waits, ready)
		}
		for _, ready := range waits {
			ready()
		}
		admin := c.nodes[0].admin(t)
		eventually(t, "three voters, and three brokers at their addresses", func() (any, bool) {
			m, err := admin.Metadata(kadm.WithAuthorizedOps(t.Context())) // the option bypasses the client's cache
			var got []string
			for _, b := range m.Brokers {
				got = append(got, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
			}
			slices.Sort(got)
			if err != nil || !slices.Equal(got, slices.Sorted(slices.Values(addresses))) {
				return []any{got, err}, false
			}
			_, voters, _ := c.quorum(0)
			return voters, len(voters) == 3
		})
	}
	startElsewhere(0, 1, 2)
	c.seedTopic(0)
	startElsewhere(2)
	c.useTopic(2, 0, "t", 10, 20)
	startElsewhere(0, 1, 2)
	c.useTopic(0, 1, "t", 10, 30)
}
