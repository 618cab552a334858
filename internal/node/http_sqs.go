package node

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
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

func (n *Node) checkSQSSettings() error {
	if n.static().String(sqsKey) == "on" && n.HTTP == "" {
		return fmt.Errorf("%s is on, but the node has no HTTP address: set --http", sqsKey)
	}
	return nil
}

func (n *Node) newSQSHTTP() *sqs.Gateway {
	h := &sqs.Gateway{}
	switch mode := n.static().String(sqsKey); {
	case mode == "off":
		h.Off = "The SQS API is off on this node. To turn it on, set " + sqsKey + "=on."
	case !n.has(protocol.RoleBroker):
		h.Off = "This node is only a controller. Send SQS requests to the HTTP address of a broker."
	default:
		h.Policy = n.gatewayPolicy(mode == "on", "The SQS API is off, because this node has no security and others "+
			"may reach its HTTP address. To let all of them use and delete queues, set "+sqsKey+"=on.")
	}
	return h
}

// admitSQSClients runs when the node admits Kafka clients.
func (n *Node) admitSQSClients(context.Context) error {
	if n.http == nil || n.http.sqs.Off != "" {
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
	if !h.Anonymous {
		o.LogIn = n.sqsLogIn()
	} else if !n.http.onLoopback() {
		n.Logger.Warn("everyone who can reach the SQS API can use and delete queues, because the node has no security",
			"address", n.HTTPAddr().String())
	}
	n.admitSQSPolls()
	h.Open(sqs.New(o), n.httpHosts())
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
	return httpserver.AnonymousUser(r), nil
}
