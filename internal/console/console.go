package console

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"time"

	"ottla/internal/base/lru"
	"ottla/internal/base/mem"
	"ottla/internal/console/sso"
	"ottla/internal/httpserver"
	"ottla/internal/registry/client"
	"ottla/protocol"
	"ottla/protocol/audit"
)

// Options configures a Console.
type Options struct {
	Node     protocol.BrokerID // the node that serves the console
	Cluster  Cluster
	ReadOnly bool
	// Endpoints returns the listeners of a broker, with the inter-broker one last. It may be nil.
	Endpoints func(protocol.BrokerID) []Endpoint
	// Logins has this node's listeners by name, for the snippets of the first steps.
	Logins map[string]ListenerLogin
	// Registry is an external schema registry, with a login that all users share. nil means the cluster's.
	Registry client.Client

	Users           Users // nil: there is no login, and everyone is the anonymous user
	PlaintextLogin  bool  // other hosts may log in without HTTPS
	SessionLifetime time.Duration

	SSO   *sso.Provider // nil: no single sign-on; it needs Users
	Audit *audit.Log    // for the failures of single sign-on; may be nil

	Logger *slog.Logger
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
	mux      *http.ServeMux
	origins  http.CrossOriginProtection
	sessions sessions
	jobs     jobs
	// submissions and closed are for actions, which go on when their browser has gone.
	submissions submissions
	closed      context.Context
	close       context.CancelFunc
	undos       *lru.Cache[undoKey, *resetUndo]
	forms       httpserver.Memory
	requests    chan struct{} // one element for each request that has a Kafka client
	scans       chan struct{} // one element for each of those that reads records
	exports     chan struct{} // one element for each download of a list of records
}

const (
	maxRequests = 24
	maxScans    = 8
)

// New returns a console. Templates are parsed when they are first used.
func New(o Options) *Console {
	c := &Console{
		Options: o, mux: http.NewServeMux(),
		requests: make(chan struct{}, maxRequests), scans: make(chan struct{}, maxScans),
		exports: make(chan struct{}, maxExports), undos: lru.New[undoKey, *resetUndo](maxUndoBytes),
	}
	c.submissions.byKey, c.submissions.horizon = map[digest]*submission{}, time.Now().UnixNano()
	c.submissions.node = fmt.Sprint(o.Node, ".")
	c.closed, c.close = context.WithCancel(context.Background())
	c.forms.Max = max(mem.Share(16, 128<<20), formCopies*maxFormBytes*3/2)
	for _, route := range routes() {
		c.handle(route.method+" "+route.path, func(r *request) error { return r.serve(route) })
	}
	c.handle("GET "+loginPath, showLogin)
	c.handle("POST "+loginPath, logIn)
	c.handle("GET "+ssoPath, withSSO(beginSSO))
	c.handle("GET "+callbackPath, withSSO(finishSSO))
	c.handle("POST "+Prefix+"logout", logOut)
	c.handle("/", func(r *request) error { return notFound("The console has no such page.") })
	c.mux.Handle("GET "+Prefix+"{$}", http.RedirectHandler("/", http.StatusSeeOther))
	c.mux.HandleFunc("GET "+Prefix+"assets/{name}", serveAsset)
	return c
}

func (c *Console) handle(pattern string, h handler) {
	c.mux.HandleFunc(pattern, func(w http.ResponseWriter, httpRequest *http.Request) {
		r := c.newRequest(w, httpRequest)
		defer r.releaseForm()
		if err := h(r); err != nil {
			r.showError(err)
		}
	})
}
