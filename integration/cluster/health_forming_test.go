package cluster

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/log/vfs"
)

func TestWaitingForHealthWaitsForEveryNodeOfANewCluster(t *testing.T) {
	for _, together := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			configs, want := c.founders(), 3
			if !together {
				c.start(0, c.config(0))
				clear(configs)
				configs[1], want = c.config(1, c.address(0)), 2
			}
			for i, config := range configs { // each node takes its own time from its Join to its registration
				slow := vfs.Rule{Ops: vfs.OpSync, Nth: 1, Before: func() { time.Sleep(time.Duration(3*i) * time.Second) }}
				config.FS = vfs.NewFaulty(config.FS, slow)
				configs[i] = config
			}
			started := make(chan struct{})
			go func() {
				defer close(started)
				c.startAll(0, configs)
			}()
			defer func() { <-started }()
			time.Sleep(time.Second)
			seeds := admin.Seeds{
				Addresses: []string{c.address(0), c.address(1), c.address(2)},
				Options:   []kgo.Opt{kgo.Dialer(c.network.Dial)},
			}
			if findings, err := clusteradmin.AwaitHealthy(t.Context(), seeds, 20*time.Second); err != nil || len(findings) > 0 {
				t.Fatal(findings, err)
			}
			first := &node{opts: append(seeds.Options, kgo.SeedBrokers(c.address(0)))}
			if m, err := kadm.NewClient(first.client(t)).BrokerMetadata(t.Context()); err != nil || len(m.Brokers) != want {
				t.Errorf("the cluster is healthy with %d of %d brokers: %v", len(m.Brokers), want, err)
			}
		})
	}
}

// muteConn sends the first flight of a handshake and then hangs up, like a node that is stopped.
type muteConn struct{ net.Conn }

func (c muteConn) Read([]byte) (int, error) { return 0, errors.Join(c.Close(), net.ErrClosed) }

func TestHangingUpDuringAHandshakeIsNoFailedLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startMutualTLSNode(t)
		n.log.take()
		if tls.Client(muteConn{n.dial(t)}, n.ca.clientConfig(bubbleHost)).Handshake() == nil {
			t.Fatal("the handshake has succeeded")
		}
		synctest.Wait()
		if logged := n.log.take(); strings.Contains(logged, "audit=") || !strings.Contains(logged, "hung up") {
			t.Errorf("want a line that is not of the audit log, got:\n%s", logged)
		}
	})
}
