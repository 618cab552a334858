package node

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"

	"ottla/internal/base/local"
	"ottla/internal/console"
	"ottla/protocol"
)

// LocalAdmin acts as the first super user, and not as the node, because a queue writes its dead letters with the
// rights of the user who has configured it.
func (n *Node) LocalAdmin() (local.Admin, error) {
	caller := console.Caller{
		Principal: protocol.Principal{Type: "User", Name: "ottla-apply"},
		Address:   netip.MustParseAddrPort("127.0.0.1:0"), AfterChange: true,
	}
	if acls := n.aclSettings(); acls.Enabled {
		at := slices.IndexFunc(acls.SuperUsers, func(p protocol.Principal) bool { return p != protocol.Anonymous })
		if at < 0 {
			return local.Admin{}, errors.New("the node needs a super user other than ANONYMOUS to act as: " +
				"add one to super.users on every node; it needs no password")
		}
		caller.Principal = acls.SuperUsers[at]
	}
	cluster := consoleCluster{n.host, n.listeners}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return cluster.Dial(ctx, address, caller)
	}
	return local.Admin{
		Seeds: cluster.Seeds, Dial: dial, ClusterID: n.ClusterID(), Dir: n.dirs[0], Unapplied: &n.unapplied,
	}, nil
}
