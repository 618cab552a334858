package cluster

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/protocol/peer"
)

const proxyPeersLine = "ottla.proxy.protocol.peers=192.0.2.0/24, 10.0.0.0/8|"

// sendHeader is a client.SecureFunc that begins a connection as a load balancer does.
func sendHeader(_ context.Context, nc net.Conn, _ string) (net.Conn, []byte, error) {
	_, err := io.WriteString(nc, "PROXY TCP4 198.51.100.7 192.0.2.1 4000 9092\r\n")
	return nc, nil, err
}

func (s *site) dialThroughBalancer(ctx context.Context, network, address string) (net.Conn, error) {
	nc, err := s.network.Host("192.0.2.1")(ctx, network, address)
	if err == nil {
		nc, _, err = sendHeader(ctx, nc, address)
	}
	return nc, err
}

func TestNodesAndProxiedClientsShareAListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.start(withTwoBrokers(plaintextNodeLines+proxyPeersLine, ""))
		s.transact("10.0.0.2:9092", 3, kgo.Dialer(s.dialThroughBalancer))
		if !strings.Contains(s.logged(), "198.51.100.7:4000") {
			t.Error("the audit log lacks the client's address")
		}
	})
}

func TestAProxiedCallerNeedsTheSecretToActAsANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.start(map[int]string{1: soleVoterLines + plaintextNodeLines + optionalLine +
			"ottla.cluster.secret=" + siteSecret + "|listener.name.controller.ottla.proxy.protocol.peers=0.0.0.0/0"})
		if err := s.hello("10.0.0.1:9093", "", nil); err != nil {
			t.Errorf("without a header: %v", err)
		}
		if err := s.hello("10.0.0.1:9093", "", sendHeader); !errors.Is(err, peer.ErrNotANode) {
			t.Errorf("with a header: %v", err)
		}
		if err := s.hello("10.0.0.1:9093", siteSecret, sendHeader); err != nil {
			t.Errorf("with a header and the secret: %v", err)
		}
		if s.hello("10.0.0.1:9092", siteSecret, sendHeader) == nil {
			t.Error("the other listener takes a header too")
		}
		if strings.Contains(s.logged(), "names=[listener.name.controller.ottla.proxy") {
			t.Error("the node says that the listener's setting has no effect")
		}
	})
}

func TestABalancerOpensALoopbackListenerToStrangers(t *testing.T) {
	for line, want := range map[string]error{"": nil, proxyPeersLine: kerr.PolicyViolation} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			s.start(map[int]string{1: "listeners=PLAINTEXT://127.0.0.1:9092|" + line})
			change := []kadm.AlterConfig{{Name: "ottla.push.allow", Value: new("127.0.0.1:1")}}
			altered, err := kadm.NewClient(s.client("127.0.0.1:9092")).AlterBrokerConfigs(t.Context(), change)
			if err != nil || !errors.Is(altered[0].Err, want) {
				t.Errorf("with %q: %v, %v", line, altered, err)
			}
		})
	}
}

func TestAnInvalidProxyPeerStopsTheStart(t *testing.T) {
	for _, entry := range []string{"balancer.invalid", "10.0.0.0/33", "10.0.0.1:9092", "::ffff:10.0.0.1"} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			err := s.refusal(s.config(1, soleVoterLines+plaintextNodeLines+"ottla.proxy.protocol.peers=::1,"+entry))
			if err == nil || !strings.Contains(err.Error(), `"`+entry+`" is neither an IP address nor a CIDR range`) {
				t.Errorf("%s: %v", entry, err)
			}
		})
	}
}
