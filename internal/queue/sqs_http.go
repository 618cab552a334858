package queue

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"ottla/controller/decide"
	"ottla/controller/record"
	"ottla/internal/feature"
	"ottla/internal/httpserver"
	"ottla/internal/queue/sqs"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol/audit"
	"ottla/protocol/quota"
)

const sqsKey = "ottla.sqs"

// CheckSettings refuses settings with which the SQS API could not be reached.
func (q *Queues) CheckSettings(hasHTTP bool) error {
	if q.Static().String(sqsKey) == "on" && !hasHTTP {
		return fmt.Errorf("%s is on, but the node has no HTTP address: set --http", sqsKey)
	}
	return nil
}

// Route decides whether the SQS API is served.
func (q *Queues) Route() feature.Route {
	h := &q.Gateway
	switch mode := q.Static().String(sqsKey); {
	case mode == "off":
		h.Off = "The SQS API is off on this node. To turn it on, set " + sqsKey + "=on."
	case !q.IsBroker:
		h.Off = "This node is only a controller. Send SQS requests to the HTTP address of a broker."
	default:
		h.Policy = q.HTTP.Policy(mode == "on", "The SQS API is off, because this node has no security and others "+
			"may reach its HTTP address. To let all of them use and delete queues, set "+sqsKey+"=on.")
	}
	return feature.Route{Serves: sqs.IsRequest, Handler: h.ServeHTTP, Policy: h.Policy}
}

// admitSQSClients runs when the node admits Kafka clients.
func (q *Queues) admitSQSClients(context.Context) error {
	if q.HTTP.Addr == nil || q.Gateway.Off != "" {
		return nil
	}
	h := &q.Gateway
	o := sqs.Options{
		Directory: q.Directory, Sender: q.Sender, Receiver: q.Receiver, LogIn: anonymousSQSUser,
		Ready: func(write bool) error {
			return cmp.Or(sqsGateError(q.CheckWrite(), write),
				decide.RequireLevel(q.Image(), record.LevelOfLeases, "The SQS API"))
		},
		Allowed: q.allowed, Usage: q.Usage,
		UseQuota: func(user audit.Client, kind quota.Kind, topic string, bytes int) time.Duration {
			img := q.Image()
			return max(q.Handlers().CountForTeam(img, user, kind, topic, int64(bytes)),
				q.quotas.Use(img.Quotas(), kind, user.Principal.Name, user.ClientID, float64(bytes), time.Now()))
		},
		MaxBytes: q.Budgets.Memory.Requests / 2,
		Audit:    q.Audit, Logger: q.Logger, Metrics: sqs.NewMetrics(q.Metrics),
	}
	if !h.Anonymous {
		o.LogIn = (&keyLogins{images: q.Host, audit: q.Audit}).logIn
	} else if !httpserver.IsLoopback(q.HTTP.Addr) {
		q.Logger.Warn("everyone who can reach the SQS API can use and delete queues, because the node has no security",
			"address", q.HTTP.Addr.String())
	}
	q.admitSQSPolls()
	h.Open(sqs.New(o))
	return nil
}

// sqsGateError converts the result of Host.CheckWrite. Held writes pass, because sends and changes of queues wait
// for the gate themselves.
func sqsGateError(refusal error, write bool) error {
	if refusal == feature.ErrReplaced || refusal == feature.ErrSecondCluster && write {
		return api.ServiceUnavailable.Errorf("The node cannot serve the request: %v.", refusal)
	}
	return nil
}

func anonymousSQSUser(r *http.Request, _ func() ([]byte, error)) (audit.Client, error) {
	return httpserver.AnonymousUser(r), nil
}
