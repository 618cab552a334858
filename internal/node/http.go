package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"sync/atomic"

	"ottla/internal/console"
	"ottla/internal/feature"
	"ottla/internal/httpserver"
	"ottla/protocol"
)

// httpServer serves /healthz (the process is alive), /readyz (it serves clients), /metrics and, with
// ottla.pprof, /debug/pprof. Later steps of Start add /metadata, /groups and the console.
type httpServer struct {
	ready    atomic.Bool
	unready  atomic.Pointer[func() string] // returns why the node serves no clients; nil early in the start
	obstacle atomic.Pointer[func() obstacle]
	catchUp  *catchUp // set before ready
	listener net.Listener
	mux      *http.ServeMux
	guard    *httpserver.Guard // nil if nothing needs a login
	routes   http.Handler      // mux, or guard if the routes need a login
	gateways []feature.Route
	hosts    *httpserver.Hosts

	console      httpserver.Admission[console.Console] // the console checks sessions itself
	startingText func() string                         // the page in its place while the node starts
}

// obstacle says why a serving node is not ready. It is zero if the node is.
type obstacle struct {
	public   string // names no topic, file, address or cluster
	detailed string // replaces public, if it is set and no route needs a login
}

// servingObstacle returns the first reason for which a node that has started is not ready.
func servingObstacle(writeRefusal, stall string, features []feature.Feature) obstacle {
	switch {
	case writeRefusal != "":
		return obstacle{"this is a second cluster, and it refuses writes", writeRefusal}
	case stall != "":
		return obstacle{"the disk is stalled", stall}
	}
	var why string
	for _, f := range features {
		if f.Obstacle != nil {
			why = cmp.Or(why, f.Obstacle())
		}
	}
	return obstacle{public: why}
}

func (n *Node) listenHTTP(ctx context.Context) (*httpServer, error) {
	l, err := n.host.HTTP.Listen(ctx, "tcp", n.HTTP)
	if err != nil {
		return nil, fmt.Errorf("cannot serve HTTP: %w; choose another address with --http, or none with --http ''", err)
	}
	mux := http.NewServeMux()
	h := &httpServer{listener: l, mux: mux, routes: mux, hosts: n.host.HTTP.Hosts}
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", h.answerReady)
	mux.Handle("GET /metrics", n.metrics.handler())
	if n.static().Bool("ottla.pprof") {
		mux.HandleFunc("GET /debug/pprof/", pprof.Index)
		mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("GET /debug/pprof/mutex", httpserver.ContentionProfile)
		mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
		mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	}
	serveFailpoints(mux, n.FS)
	return h, nil
}

func (h *httpServer) onLoopback() bool { return httpserver.IsLoopback(h.listener.Addr()) }

// Why a node serves no clients. A probe has no login, so these name no address and no cluster.
const (
	startingReason = "the node is starting"
	joiningReason  = "the node is looking for its cluster: check that the nodes of --join are running, listen " +
		"on the network and have a metadata quorum; the node's log has details"
	stoppingReason  = "the node is stopping"
	unreachedReason = "the node reaches other nodes, but they do not reach it: check its advertised address, " +
		"DNS and firewalls"
)

// explainUnready sets what /readyz answers while the node serves no clients.
func (n *Node) explainUnready(why func() string) {
	if n.http != nil {
		n.http.unready.Store(&why)
	}
}

// startObstacle says why a node that knows its cluster has not started yet.
func (n *Node) startObstacle() string {
	switch {
	case n.metrics.controller.OutOfContact() == 0:
		return startingReason
	case n.self.Unreached():
		return unreachedReason
	}
	return feature.NoQuorumReason
}

func (h *httpServer) answerReady(w http.ResponseWriter, r *http.Request) {
	switch why := h.whyUnready(r); {
	case why == "":
		fmt.Fprintln(w, "ready")
	case h.hosts.Knows(r):
		http.Error(w, "not ready: "+why, http.StatusServiceUnavailable)
	default: // a probe may use any name, but the reason can name a topic
		http.Error(w, "not ready", http.StatusServiceUnavailable)
	}
}

// whyUnready returns "" if the node is ready.
func (h *httpServer) whyUnready(r *http.Request) (why string) {
	if !h.ready.Load() {
		if f := h.unready.Load(); f != nil {
			return (*f)()
		}
		return startingReason
	}
	if f := h.obstacle.Load(); f != nil {
		o := (*f)()
		why = o.public
		if h.routes == http.Handler(h.mux) { // a probe has no login, but no other route needs one either
			why = cmp.Or(o.detailed, why)
		}
	}
	if why == "" && r.URL.Query().Has("in-sync") {
		return h.catchUp.obstacle()
	}
	return why
}

// metadataHandler reports which metadata the node shows to clients. Nodes at the same offset must
// report the same hash.
func metadataHandler(id protocol.BrokerID, images feature.Images) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		img := images.Image()
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(struct { // fails only if the client has gone
			Node       protocol.BrokerID `json:"node"`
			Offset     protocol.Offset   `json:"offset"`
			Term       protocol.Term     `json:"term"`
			Controller protocol.BrokerID `json:"controller"`
			Hash       string            `json:"hash"`
		}{id, img.Offset(), img.Term(), img.ControllerID(), img.Hash()})
	}
}
