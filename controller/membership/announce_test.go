package membership

import (
	"net/netip"
	"testing"

	"ottla/protocol"
	"ottla/protocol/peer"
)

// Nodes that share a host would otherwise answer each other for ever.
func TestARelayedAddressIsNeitherAnsweredNorPassedOn(t *testing.T) {
	s := NewSelf(protocol.RoleController, protocol.DirectoryID{}, peer.Secret{}, nil)
	s.noteAnnouncement(2, netip.MustParseAddr("10.0.0.1"), "ottla-ips 10.0.0.1 a:1=10.0.0.1 b:1=127.0.0.1 c:1=x")
	if ips, _ := s.names.announced(); len(ips) != 1 || len(s.newcomers) > 0 || s.relayedEntries("") != "" {
		t.Errorf("%v, %d newcomers", ips, len(s.newcomers))
	}
}
