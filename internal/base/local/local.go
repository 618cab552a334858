// Package local lets the binary administer a cluster through the node that it runs, without adding that to the
// embedding API.
package local

import (
	"context"
	"net"
)

// Admin connects a Kafka client with all rights. Its connections need neither TLS nor a login.
type Admin struct {
	Seeds func() []string // empty while the cluster has no broker
	Dial  func(ctx context.Context, network, address string) (net.Conn, error)
}

// AdminOf takes an *ottla.Node. Package ottla sets it.
var AdminOf func(node any) (Admin, error)
