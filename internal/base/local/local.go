// Package local lets the binary do more with the node that it runs than the embedding API offers.
package local

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
)

// Admin connects a Kafka client with all rights. Its connections need neither TLS nor a login.
type Admin struct {
	Seeds func() []string // empty while the cluster has no broker
	Dial  func(ctx context.Context, network, address string) (net.Conn, error)

	ClusterID string
	Dir       string // the node's first log directory
	// Unapplied makes health report that the node has not applied its file.
	Unapplied *atomic.Bool
}

// Package ottla sets these to their counterparts in internal/node. node is an *ottla.Node, and config an ottla.Config.
var (
	AdminOf       func(node any) (Admin, error)
	MetricsOf     func(node any) http.Handler
	AwaitSafeStop func(ctx context.Context, node any)
	Check         func(ctx context.Context, config any, needsAdmin bool) error
)
