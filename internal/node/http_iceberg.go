package node

import (
	"context"
	"net/http"

	"ottla/internal/httpserver"
	"ottla/internal/iceberg/rest"
)

// icebergHTTP admits HTTP clients to the Iceberg catalog.
type icebergHTTP struct {
	httpserver.Admission[rest.Catalog]
	broker bool
}

func (h *icebergHTTP) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if catalog, status, cause := h.Service(); status != 0 {
		rest.Refuse(w, status, cause)
	} else {
		catalog.ServeHTTP(w, r)
	}
}

// icebergPolicy decides who may use the catalog. The catalog changes nothing and is off until a
// topic has a table, so a node without security serves it on any address.
func (n *Node) icebergPolicy() httpserver.Policy {
	if !n.http.iceberg.broker {
		return httpserver.Policy{Off: "This node is only a controller. The brokers serve the Iceberg catalog."}
	}
	return n.gatewayPolicy(!n.http.onLoopback(), "")
}

// admitIcebergClients runs when the node admits Kafka clients.
func (n *Node) admitIcebergClients(context.Context) error {
	if n.http == nil || !n.http.iceberg.broker {
		return nil
	}
	metadata, store := n.metadata, n.storage.store
	n.http.iceberg.Open(rest.New(rest.Options{
		Image: metadata.Image, CatchUp: func(ctx context.Context) error { return catchUpWithController(ctx, metadata) },
		Bucket: store.Bucket, Store: n.storage.bucket,
		CheckOwner: func(ctx context.Context) error {
			_, err := store.Generation(ctx)
			return err
		},
		LogIn: n.http.iceberg.LogIn, Authorizer: n.authorizer, Audit: n.audit, Secret: n.Secret,
	}), n.httpHosts())
	return nil
}
