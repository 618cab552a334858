package console

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"

	"ottla/protocol"
)

// Options configures a Console.
type Options struct {
	Node     protocol.BrokerID // the node that serves the console
	Cluster  Cluster
	ReadOnly bool
	Logger   *slog.Logger
}

// Cluster is the console's way to the nodes.
type Cluster interface {
	// Seeds returns the addresses of some brokers.
	Seeds() []string
	// Dial returns a connection to the node at address that speaks the Kafka protocol with the
	// permissions of as, and no others.
	Dial(ctx context.Context, address string, as Caller) (net.Conn, error)
}

// Caller is the person behind a request.
type Caller struct {
	Principal protocol.Principal
	Address   netip.AddrPort
	// AfterChange asks the node to catch up with the cluster's metadata first, so that the page after
	// an action shows its effect.
	AfterChange bool
}

// Console serves "/" and the paths under Prefix. It runs no goroutine between requests.
type Console struct {
	Options
	mux *http.ServeMux
}

// New returns a console. Templates are parsed when they are first used.
func New(o Options) *Console {
	c := &Console{Options: o, mux: http.NewServeMux()}
	for _, route := range routes() {
		c.mux.HandleFunc(route.method+" "+route.path, func(w http.ResponseWriter, r *http.Request) {
			c.newRequest(w, r).serve(route)
		})
	}
	c.mux.HandleFunc("GET "+Prefix+"assets/{name}", serveAsset)
	return c
}

func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) { c.mux.ServeHTTP(w, r) }
