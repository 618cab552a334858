package node

import (
	"context"
	"net/http"
	"sync/atomic"

	"ottla/internal/httpserver"
	"ottla/internal/iceberg/rest"
	"ottla/protocol"
	"ottla/protocol/audit"
)

// icebergHTTP admits HTTP clients to the Iceberg catalog.
type icebergHTTP struct {
	broker  bool
	catalog atomic.Pointer[rest.Catalog] // nil until the broker admits clients
}

func (h *icebergHTTP) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch catalog := h.catalog.Load(); {
	case !h.broker:
		rest.Refuse(w, http.StatusNotFound, "This node is only a controller. The brokers serve the Iceberg catalog.")
	case catalog == nil:
		rest.Refuse(w, http.StatusServiceUnavailable, "The node is still starting. Its log says what it waits for.")
	default:
		catalog.ServeHTTP(w, r)
	}
}

// admitIcebergClients runs when the node admits Kafka clients.
func (n *Node) admitIcebergClients(context.Context) error {
	if n.http == nil || !n.http.iceberg.broker {
		return nil
	}
	metadata, store := n.metadata, n.storage.store
	n.http.iceberg.catalog.Store(rest.New(rest.Options{
		Image: metadata.Image, CatchUp: func(ctx context.Context) error { return catchUpWithController(ctx, metadata) },
		Bucket: store.Bucket, Store: n.storage.bucket,
		CheckOwner: func(ctx context.Context) error {
			_, err := store.Generation(ctx)
			return err
		},
		LogIn: n.icebergLogin(), Authorizer: n.authorizer, Audit: n.audit, Secret: n.Secret,
	}))
	return nil
}

// icebergLogin returns rest.Options.LogIn. The catalog changes nothing and is off until a topic has a table, so a
// node without security serves it on any address.
func (n *Node) icebergLogin() func(http.ResponseWriter, *http.Request) (audit.Client, int, string) {
	login, guard, exposed := n.gatewaysNeedLogin(), n.http.guard, !n.http.onLoopback()
	hosts := append(n.ownHosts(), n.static().List("ottla.console.hosts")...)
	return func(w http.ResponseWriter, r *http.Request) (audit.Client, int, string) {
		user := httpserver.Client(r.RemoteAddr)
		switch {
		case login:
			return guard.LogIn(w, r, user.Address.Addr().IsLoopback())
		case misdirected(r, hosts, exposed):
			return user, http.StatusMisdirectedRequest, "this host name is not in ottla.console.hosts"
		}
		user.Principal = protocol.Anonymous
		return user, 0, ""
	}
}
