// Package rest serves Confluent's REST API v2, the producing part of v3, and plain routes for curl and browsers.
package rest

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/relay"
	"ottla/internal/feature"
	"ottla/internal/httpserver"
	"ottla/internal/rest/kafka"
	"ottla/protocol/peer"
)

const (
	modeKey = "ottla.rest"
	urlKey  = "ottla.rest.advertised.url"
	prefix  = "/rest"
)

// Gateway is the REST API as a feature of a node.
type Gateway struct {
	*feature.Host
	admission httpserver.Admission[service]
	peers     *relay.Relay
	used      atomic.Bool // a client has logged in
}

// CheckSettings refuses settings with which the API could not be reached.
func (g *Gateway) CheckSettings(hasHTTP bool) error {
	if g.Static().String(modeKey) == "on" && !hasHTTP {
		return fmt.Errorf("%s is on, but the node has no HTTP address: set --http", modeKey)
	}
	if text := g.Static().String(urlKey); text != "" {
		u, err := url.Parse(text)
		if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || strings.ContainsAny(text, "?#@") {
			return fmt.Errorf("%s must be a URL such as https://example.com/kafka, without a login or a query", urlKey)
		}
	}
	return nil
}

// Route decides whether the API is served.
func (g *Gateway) Route() feature.Route {
	switch mode := g.Static().String(modeKey); {
	case mode == "off":
		g.admission.Off = "The REST API is off on this node. To turn it on, set " + modeKey + "=on."
	case !g.IsBroker:
		g.admission.Off = "This node is only a controller. Send REST requests to the HTTP address of a broker."
	default:
		g.admission.Policy = g.HTTP.Policy(mode == "on", "The REST API is off, because this node has no security and "+
			"others may reach its HTTP address. To let all of them read and write every topic, set "+modeKey+"=on.")
	}
	return feature.Route{Serves: feature.Under(prefix), Handler: g.serve, Policy: g.admission.Policy}
}

// Open opens the API on a broker. No goroutine starts until it is used.
func (g *Gateway) Open(seeds func() []string, dial kafka.Dial) feature.Feature {
	g.peers = g.OpenRelay("rest", relay.Options{Key: peer.KeyInstances, Handle: g.answerCall, CallTime: forwardTime})
	if g.HTTP.Addr == nil || g.admission.Off != "" {
		return feature.Feature{}
	}
	settings := g.Settings()
	burst := time.Duration((settings.Int("quota.window.num")-1)*settings.Int("quota.window.size.seconds")) * time.Second
	live := func() *image.Image { return g.Image().Live() }
	s := newService(g, &kafka.Cluster{Image: live, Seeds: seeds, Dial: dial, QuotaBurst: burst})
	start := func(context.Context) error {
		if g.admission.Anonymous && !httpserver.IsLoopback(g.HTTP.Addr) {
			g.Logger.Warn("everyone who can reach the REST API can read and write every topic, because the node has no "+
				"security", "address", g.HTTP.Addr.String())
		}
		g.HTTP.Server.OpenGateway(httpserver.Gateway{
			Connections: g.Budgets.SQSConnections(), Descriptors: g.Server,
			Serves: feature.Under(prefix), Open: g.admission.Anonymous, HasKeys: g.used.Load,
		})
		g.admission.Open(s)
		return nil
	}
	return feature.Feature{Start: start, Drain: s.close}
}

func (g *Gateway) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	req := &request{Request: r, w: w, mediaType: plainJSON}
	if err := g.admit(req); err != nil {
		w.Header().Set("Connection", "close") // so that the server does not wait for the body
		req.fail(err)
	} else {
		req.s.serve(req)
	}
	if req.s != nil {
		req.s.metrics.count(req)
	}
}

func (g *Gateway) admit(r *request) error {
	s, status, cause := g.admission.Service()
	if status != 0 {
		return errorf(code(status), "%s", cause)
	}
	r.s = s
	if httpserver.FromOtherOrigin(r.Request) {
		return errorf(forbidden, "A page of another origin cannot use the REST API.")
	}
	if status, cause := g.admission.Screen(r.Request); status != 0 {
		return errorf(code(status), "%s", cause)
	}
	if err := r.logIn(); err != nil {
		return err
	}
	g.used.Store(true)
	if !httpserver.Reserve(r.Request, r.user) {
		return errorf(tooMany, "The node has too many HTTP connections.")
	}
	return nil
}
