package handlers

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
	peers "ottla/protocol/client"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

func actingAs(name string) peer.ActAs {
	return peer.ActAs{
		Principal: protocol.Principal{Type: "User", Name: name}, Address: netip.MustParseAddrPort("10.9.9.9:1"),
	}
}

func (r *rig) dialAsUser(name string) (*client, error) {
	conn, err := peers.DialAs(r.t.Context(), peers.Options{
		Dial: r.network.Host("10.0.0.2"), Secret: testSecret(r.t),
		Self: func() peer.Identity { return peer.Identity{ClusterID: clusterID, Node: protocol.Node{ID: 2}} },
	}, peers.Target{Node: self, Address: nodeAddress}, actingAs(name))
	if err != nil {
		return nil, err
	}
	r.t.Cleanup(func() { _ = conn.Close() })
	return &client{t: r.t, conn: conn, patience: 10 * time.Second}, nil
}

func TestOnlyANodeMayActAsAUser(t *testing.T) {
	inRig(t, server.Options{}, func(t *testing.T, r *rig) {
		if err := peers.ActAs(t.Context(), r.client().conn, actingAs("admin")); !errors.Is(err, kerr.UnsupportedVersion) {
			t.Errorf("a client: %v", err)
		}
	})
}

func TestActingAsAUserCannotBeUndone(t *testing.T) {
	inRig(t, server.Options{}, func(t *testing.T, r *rig) {
		admin := actingAs("admin")
		again, err := admin.Append(nil)
		if err != nil {
			t.Fatal(err)
		}
		handshake := peer.NewCaller(testSecret(t), peer.Identity{ClusterID: clusterID}, peer.NewNonce()).Begin(nil)
		for _, frame := range [][]byte{
			rawFrame(peer.KeyHello, peer.ActAsVersion, again), rawFrame(peer.KeyHello, 0, handshake),
			rawFrame(peer.KeyCommitted, 0, nil),
		} {
			c, err := r.dialAsUser("alice")
			if err != nil {
				t.Fatal(err)
			}
			c.write(frame)
			c.closed()
		}
	})
}

func TestANodeWithSecurityRefusesTheAnonymousUser(t *testing.T) {
	inRig(t, server.Options{}, func(t *testing.T, r *rig) {
		r.Nodes.Secured = true
		if _, err := r.dialAsUser("ANONYMOUS"); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("the anonymous user: %v", err)
		}
		if _, err := r.dialAsUser(strings.Repeat("a", 2000)); err == nil {
			t.Error("a name that is too long was cut short")
		}
	})
}

func TestUsersOfTheConsoleTakeTheSlotsOfClients(t *testing.T) {
	inRig(t, server.Options{MaxConnections: 1, MaxPeers: 4}, func(t *testing.T, r *rig) {
		if _, err := r.dialAsUser("alice"); err != nil {
			t.Fatal(err)
		}
		if _, err := r.dialAsUser("bob"); !errors.Is(err, kerr.BrokerNotAvailable) {
			t.Errorf("beyond max.connections: %v", err)
		}
		r.node(2)
	})
}
