// Package httpserver has what all routes of a node's HTTP address share: the limits on clients, HTTPS
// and plain HTTP on one port, logins and ACLs. The node adds the routes.
package httpserver

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"
)

// What a client can make the server keep or wait for. A route may set other deadlines.
const (
	maxHeaderBytes = 64 << 10 // as for a request before the login on a SASL listener
	headerTimeout  = 5 * time.Second
	readTimeout    = 30 * time.Second // for the whole request, with a body that the route ignores
	writeTimeout   = 2 * time.Minute  // from the end of the header to the end of the response
	idleTimeout    = time.Minute
)

// Server is an HTTP server with these limits.
type Server struct {
	http  *http.Server
	limit *connections
}

// New returns a Server. What maxConnections returns may rise, but must not fall.
func New(h http.Handler, maxConnections func() int) *Server {
	limit := &connections{max: maxConnections}
	return &Server{limit: limit, http: &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			limit.begin(connOf(r), r)
			h.ServeHTTP(w, r)
		}),
		MaxHeaderBytes: maxHeaderBytes, ConnState: limit.track, ConnContext: withConn,
		ReadHeaderTimeout: headerTimeout, ReadTimeout: readTimeout, WriteTimeout: writeTimeout, IdleTimeout: idleTimeout,
	}}
}

// Run serves until ctx ends, and then interrupts the requests in flight.
func Run(ctx context.Context, s *Server, l net.Listener) error {
	stop := context.AfterFunc(ctx, func() {
		s.limit.drain()
		_ = s.http.Close() // Serve reports what matters
	})
	defer stop()
	if err := s.http.Serve(limitedListener{l, s.limit}); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
