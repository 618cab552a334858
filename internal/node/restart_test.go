package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/vfs"
	"ottla/protocol/memnet"
	"ottla/protocol/sasl"
)

// pods is three nodes with SCRAM logins. The name pod-N resolves to 10.0.0.N for ever.
type pods struct {
	t       *testing.T
	network *memnet.Network
	log     heard
	disks   [3]vfs.FS
	nodes   [3]*Node
	left    sync.Map // names whose address in DNS drops packets
}

// behindNAT is a connection whose source address is rewritten on the way.
type behindNAT struct{ net.Conn }

func (behindNAT) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 1, 2), Port: 1} }

const natGateway = "10.9.9.9"

func startPods(t *testing.T) *pods {
	p := &pods{t: t, network: memnet.New()}
	var starting sync.WaitGroup
	for i := range p.nodes {
		p.disks[i] = vfs.NewMem()
		ip := fmt.Sprint("10.0.0.", i)
		starting.Go(func() {
			if err := p.start(i, ip, ip); err != nil {
				t.Error(err)
			}
		})
	}
	starting.Wait()
	t.Cleanup(func() {
		for _, n := range p.nodes {
			if n != nil {
				mustClose(t, n)
			}
		}
	})
	time.Sleep(2 * time.Minute)
	return p
}

func (p *pods) start(i int, ip, source string) (err error) {
	ctx, cancel := context.WithTimeout(p.t.Context(), 10*time.Second)
	defer cancel()
	p.nodes[i], err = Start(ctx, Config{
		Data: "/data", FS: p.disks[i], NodeID: new(int32(i)), Secret: "the secret of these three pods",
		Join: []string{"pod-0:9093", "pod-1:9093", "pod-2:9093"}, BootstrapExpect: 3,
		Logger: slog.New(slog.NewTextHandler(&p.log, nil)).With("pod", i),
		Properties: map[string]string{
			"listeners": "IN://" + ip + ":9093", "advertised.listeners": fmt.Sprintf("IN://pod-%d:9093", i),
			"listener.security.protocol.map": "IN:SASL_PLAINTEXT", "inter.broker.listener.name": "IN",
			"sasl.enabled.mechanisms": sasl.ScramSHA256, "sasl.mechanism.inter.broker.protocol": sasl.ScramSHA256,
			"listener.name.in.scram-sha-256.sasl.jaas.config": sasl.ScramModule + " required username=n password=p;",
		},
		ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) { return p.network.Listen(address) },
		DialFunc: func(ctx context.Context, network, address string) (net.Conn, error) {
			if strings.HasPrefix(address, natGateway) {
				p.t.Error("a node has dialed the gateway")
			}
			if _, stale := p.left.Load(address); stale {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			nc, err := p.network.Host(source)(ctx, network, strings.Replace(address, "pod-", "10.0.0.", 1))
			if err == nil && source == natGateway {
				nc = behindNAT{nc}
			}
			return nc, err
		},
	})
	return err
}

func (p *pods) delete(i int) {
	mustClose(p.t, p.nodes[i])
	p.nodes[i] = nil
	p.left.Store(fmt.Sprintf("pod-%d:9093", i), true)
	time.Sleep(2 * time.Second)
}

func TestRestartedNodesFindEachOtherDespiteStaleDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startPods(t)
		p.disks[2] = vfs.NewMem() // this one returns empty
		for _, i := range []int{2, 1} {
			p.delete(i)
			ip := fmt.Sprint("10.0.1.", i)
			if err := p.start(i, ip, ip); err != nil {
				t.Fatalf("node %d: %v\n%s", i, err, &p.log)
			}
			time.Sleep(3 * time.Second)
		}
		p.delete(0)
		time.Sleep(15 * time.Second)
		if p.nodes[1].host.OutOfContact() > 0 || strings.Contains(p.log.String(), "login_failed") {
			t.Errorf("the restarted nodes have no quorum, or a login has failed:\n%s", &p.log)
		}
	})
}

func TestANodeThatIsNotReachedSaysSoAndRefusesNoPassword(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startPods(t)
		p.delete(2)
		before := len(p.log.String())
		started := make(chan error)
		go func() { started <- p.start(2, "10.0.1.2", natGateway) }()
		time.Sleep(5 * time.Second)

		nc, err := p.network.Dial(t.Context(), "tcp", "10.0.1.2:9093")
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		login := &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: sasl.ScramSHA256}
		if _, err := nc.Write(kmsg.NewRequestFormatter().AppendRequest(nil, login, 1)); err != nil {
			t.Error(err)
		}
		if _, err := nc.Read(make([]byte, 1)); err == nil {
			t.Error("a node without metadata has begun a client's login")
		}

		err = <-started
		log := p.log.String()[before:]
		if err == nil || !strings.Contains(log, "but they do not reach it") || strings.Contains(log, "majority") {
			t.Errorf("start: %v\n%s", err, log)
		}
	})
}
