package membership

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"testing"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/listener"
	"ottla/protocol/memnet"
	"ottla/protocol/peer"
)

// Nodes that share a host would otherwise answer each other for ever.
func TestARelayedAddressIsNeitherAnsweredNorPassedOn(t *testing.T) {
	s := NewSelf(protocol.RoleController, protocol.DirectoryID{}, peer.Secret{}, memnet.New().Dial)
	s.noteAnnouncement(2, netip.MustParseAddr("10.0.0.1"), "ottla-ips 10.0.0.1 a:1=10.0.0.1 b:1=127.0.0.1 c:1=x")
	if ips, _ := s.names.announced(); len(ips) != 1 || len(s.newcomers) > 0 || s.relayedEntries("") != "" {
		t.Errorf("%v, %d newcomers", ips, len(s.newcomers))
	}
}

func TestAControllerSendsItsLoginToNoOtherListener(t *testing.T) {
	controllers := listener.Route{Name: "CONTROLLER", Protocol: listener.SASLPlaintext}
	brokers := listener.Route{Name: "INTERNAL", Protocol: listener.SASLPlaintext}
	open := listener.Route{Name: "CONTROLLER", Protocol: listener.Plaintext}
	for _, c := range []struct {
		own, theirs listener.Route
		want        bool
	}{
		{brokers, brokers, true},
		{controllers, brokers, false},
		{open, brokers, false},
		{open, listener.Route{Name: "INTERNAL", Protocol: listener.Plaintext}, true},
	} {
		s := NewSelf(protocol.RoleController, protocol.DirectoryID{}, peer.Secret{}, nil)
		s.SetRoutes(Routes{InterBroker: Route{Route: c.own}})
		var b image.Broker
		b.Endpoints = []image.Endpoint{{Listener: c.theirs.Name, SecurityProtocol: int16(c.theirs.Protocol)}}
		if got := s.hasCredentialsFor(&b); got != c.want {
			t.Errorf("from %v to %v: got %t", c.own, c.theirs, got)
		}
	}
}

func TestACopyCannotAnnounceItselfBesideTheOriginal(t *testing.T) {
	network := memnet.New()
	original, err := network.Listen("10.0.0.1:9093")
	if err != nil {
		t.Fatal(err)
	}
	dial := func(ctx context.Context, kind, address string) (net.Conn, error) {
		return network.Dial(ctx, kind, strings.Replace(address, "node-1", "10.0.0.1", 1))
	}
	isBelieved := func(ip string) bool {
		s := NewSelf(protocol.RoleController, protocol.DirectoryID{}, peer.Secret{}, dial)
		s.noteAnnouncement(1, netip.MustParseAddr(ip), "ottla-ips "+ip+" node-1:9092 node-1:9093")
		s.noteAnnouncement(3, netip.MustParseAddr("10.0.0.3"), "ottla-ips 10.0.0.3 node-1:9093="+ip)
		ips, _ := s.names.announced()
		return len(ips) > 0
	}
	if isBelieved("10.0.0.2") || !isBelieved("10.0.0.1") {
		t.Error("only the original's announcement may count while it answers")
	}
	if err := original.Close(); err != nil {
		t.Fatal(err)
	}
	if !isBelieved("10.0.0.2") {
		t.Error("a node that has moved is ignored")
	}
}
