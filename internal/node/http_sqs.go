package node

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"ottla/controller/decide"
	"ottla/controller/record"
	"ottla/internal/httpserver"
	"ottla/internal/queue/sqs"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/quota"
)

const sqsKey = "ottla.sqs"

// sqsHTTP admits HTTP clients to the SQS API.
type sqsHTTP struct {
	off       string // why the API is not served, or ""
	chosen    bool   // the operator has turned it on
	login     bool
	plaintext bool     // a client on another host may log in without TLS
	hosts     []string // set before server

	server atomic.Pointer[sqs.Server] // nil until the node admits clients
}

func (n *Node) checkSQSSettings() error {
	if n.static().String(sqsKey) == "on" && n.HTTP == "" {
		return fmt.Errorf("%s is on, but the node has no HTTP address: set --http", sqsKey)
	}
	return nil
}

func (n *Node) newSQSHTTP() *sqsHTTP {
	mode := n.static().String(sqsKey)
	h := &sqsHTTP{chosen: mode == "on", plaintext: n.static().Bool(httpPlaintextLoginKey)}
	switch {
	case mode == "off":
		h.off = "The SQS API is off on this node. To turn it on, set " + sqsKey + "=on."
	case !n.has(protocol.RoleBroker):
		h.off = "This node is only a controller. Send SQS requests to the HTTP address of a broker."
	case n.gatewaysNeedLogin():
		h.login = true
	case !h.chosen && !n.consoleGivesControl():
		h.off = "The SQS API is off, because this node has no security and others may reach its HTTP address. To let " +
			"all of them use and delete queues, set " + sqsKey + "=on."
	}
	return h
}

// admitSQSClients runs when the node admits Kafka clients.
func (n *Node) admitSQSClients(context.Context) error {
	if n.http == nil || n.http.sqs.off != "" {
		return nil
	}
	h, gate, images, quotas, authorizer := n.http.sqs, n.gate, n.metadata, n.sqs.quotas, n.authorizer
	o := sqs.Options{
		Directory: n.sqs.directory, Sender: n.sqs.sender, Receiver: n.sqs.receiver, LogIn: anonymousSQSUser,
		Ready: func(write bool) error {
			return cmp.Or(sqsGateError(gate.checkWrite(), write),
				decide.RequireLevel(images.Image(), record.LevelOfLeases, "The SQS API"))
		},
		Allowed: func(user audit.Client, op protocol.Operation, on protocol.Resource) bool {
			return authorizer == nil || authorizer.AllowedFrom(user.Principal, user.Address.Addr(), op, on)
		},
		UseQuota: func(user audit.Client, kind quota.Kind, bytes int) time.Duration {
			table := images.Image().Quotas()
			if !table.Any(kind) {
				return 0
			}
			return quotas.Use(table, kind, user.Principal.Name, user.ClientID, float64(bytes), time.Now())
		},
		MaxBytes: n.budgets.Memory.Requests / 2,
		Audit:    n.audit, Logger: n.Logger, Metrics: sqs.NewMetrics(n.metrics.registry),
	}
	if h.login {
		o.LogIn = n.sqsLogIn()
	} else if !n.http.onLoopback() {
		n.Logger.Warn("everyone who can reach the SQS API can use and delete queues, because the node has no security",
			"address", n.HTTPAddr().String())
	}
	h.hosts = append(n.ownHosts(), n.static().List("ottla.console.hosts")...)
	n.admitSQSPolls()
	h.server.Store(sqs.New(o))
	return nil
}

// sqsGateError converts the result of gate.checkWrite. Held writes pass, because sends and changes of queues wait
// for the gate themselves.
func sqsGateError(refusal error, write bool) error {
	if refusal == errReplaced || refusal == errSecondCluster && write {
		return api.ServiceUnavailable.Errorf("The node cannot serve the request: %v.", refusal)
	}
	return nil
}

func anonymousSQSUser(r *http.Request, _ func() ([]byte, error)) (audit.Client, error) {
	user := httpserver.Client(r.RemoteAddr)
	user.Principal = protocol.Anonymous
	return user, nil
}

func (h *sqsHTTP) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r = httpserver.WithTLSState(r)
	if refusal := h.refusal(r); refusal != nil {
		sqs.Refuse(w, r, refusal)
	} else {
		h.server.Load().ServeHTTP(w, r)
	}
}

// refusal need not look for requests from other sites: a browser sends X-Amz-Target only after a preflight request,
// which fails.
func (h *sqsHTTP) refusal(r *http.Request) *api.Error {
	switch {
	case h.off != "":
		return api.AccessDenied.Errorf("%s", h.off)
	case h.server.Load() == nil:
		return api.ServiceUnavailable.Errorf("The node is still starting. Its log says what it waits for.")
	case h.login && r.TLS == nil && !h.plaintext && !httpserver.Client(r.RemoteAddr).Address.Addr().IsLoopback():
		return api.InvalidSecurity.Errorf("This node needs HTTPS, because a signed request can be read and replayed. "+
			"Use an https:// endpoint, or set %s=true.", httpPlaintextLoginKey)
	case !h.login && misdirected(r, h.hosts, h.chosen):
		return api.AccessDenied.Errorf("The SQS API does not answer under this host name. Add the name to " +
			"ottla.console.hosts.")
	}
	return nil
}
