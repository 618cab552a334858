package handlers

import (
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/nullable"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/server"
)

// auditedClient identifies the sender of c in the audit log.
func auditedClient(c *server.Call) audit.Client {
	var port uint16
	if address, ok := c.Conn.RemoteAddr().(*net.TCPAddr); ok {
		port = uint16(address.Port)
	}
	return audit.Client{
		Principal: c.Conn.Principal(), Address: netip.AddrPortFrom(c.Conn.IP(), port),
		Listener: c.Conn.Listener(), ClientID: c.ClientID,
	}
}

func (h *Handlers) auditDenial(c *server.Call, op protocol.Operation, on protocol.Resource) {
	if h.Audit != nil {
		h.Audit.Denied(auditedClient(c), kmsg.NameForKey(c.Key), op, on)
	}
}

// auditNodesOnly records a request that only a node of the cluster may send.
func (h *Handlers) auditNodesOnly(c *server.Call) {
	h.auditDenial(c, protocol.OpClusterAction, protocol.Cluster)
}

// isChange reports whether the requests of an API are administrative changes. That is true of every
// row that checks a permission to create, delete or alter something, so that a new row is audited
// without further ado.
func isChange(key int16, a access) bool {
	switch kmsg.Key(key) {
	case kmsg.Metadata, kmsg.DescribeCluster, kmsg.StreamsGroupHeartbeat:
		return false // they only read, apart from the topics that autoCreate records
	case kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken:
		return true // the token itself authorizes them
	case kmsg.AlterShareGroupOffsets:
		return true // it needs only Read
	}
	return slices.ContainsFunc(a.rules, func(r rule) bool {
		switch r.op {
		case protocol.OpCreate, protocol.OpDelete, protocol.OpAlter, protocol.OpAlterConfigs, protocol.OpCreateTokens:
			return true
		}
		return false
	})
}

// auditAsChange has respond record the outcome of req, unless a node has sent it.
func (r *request) auditAsChange(req kmsg.Request) {
	if r.Audit != nil && !isNode(r.call) {
		r.change = req
	}
}

// respond writes the response, and records it in the audit log if it answers a change.
func (r *request) respond(resp kmsg.Response) {
	if r.change != nil {
		auditChanges(r.Audit, auditedClient(r.call), r.change, resp)
	}
	r.fill(r.call, resp)
}

// autoCreate has the controller create topics on the caller's behalf, and does not wait for it. The
// audit log records the topics that were created.
func (r *request) autoCreate(req *kmsg.CreateTopicsRequest) {
	h := r.Handlers
	r.autoCreateThen(r.guardedController(true), req, func(resp kmsg.Response, err error) {
		if err == nil { // after a failure the client asks again
			h.warnOfRefusedTopics(resp.(*kmsg.CreateTopicsResponse))
		}
	})
}

// warnOfRefusedTopics logs, at most once a minute, that a limit or a mirror keeps a topic from being created
// automatically. The client learns only that the topic does not exist.
func (h *Handlers) warnOfRefusedTopics(resp *kmsg.CreateTopicsResponse) {
	for _, t := range resp.Topics {
		now, last := time.Now().Unix(), h.autoCreateWarnedAt.Load()
		if t.ErrorCode == kerr.PolicyViolation.Code && now-last >= 60 && h.autoCreateWarnedAt.CompareAndSwap(last, now) {
			h.Logger.Warn("cannot create a topic automatically", slog.String("topic", t.Topic),
				slog.String("cause", nullable.OrEmpty(t.ErrorMessage)))
		}
	}
}

// autoCreateThen is autoCreate with a callback for the controller's answer.
func (r *request) autoCreateThen(controller Controller, req *kmsg.CreateTopicsRequest, done func(kmsg.Response, error)) {
	if r.Audit == nil {
		controller.Submit(r.caller(), req, done)
		return
	}
	client, api := auditedClient(r.call), kmsg.NameForKey(r.call.Key)
	controller.Submit(r.caller(), req, func(resp kmsg.Response, err error) {
		defer done(resp, err)
		if err != nil {
			return
		}
		for _, t := range resp.(*kmsg.CreateTopicsResponse).Topics {
			if t.ErrorCode == 0 {
				r.Audit.Changed(client, api, "create topic "+t.Topic+" automatically", "")
			}
		}
	})
}

// auditChanges writes one line for each thing that a request has changed or failed to change.
func auditChanges(log *audit.Log, client audit.Client, req kmsg.Request, resp kmsg.Response) {
	describeChanges(req, resp, changeRecorder(log, client, req.Key()))
}

// changeRecorder returns a function that writes a change's line in the audit log.
func changeRecorder(log *audit.Log, client audit.Client, key int16) changeFunc {
	api := kmsg.NameForKey(key)
	return func(what string, code int16) {
		switch code {
		case 0:
			log.Changed(client, api, what, "")
		case kerr.RequestTimedOut.Code, kerr.CoordinatorNotAvailable.Code:
			// The wait ended, perhaps because the client hung up, but the change may still happen.
			log.Changed(client, api, what, audit.Unknown)
		case kerr.TopicAuthorizationFailed.Code, kerr.GroupAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code:
			// Recorded as a denial.
		default:
			log.Changed(client, api, what, kerr.TypedErrorForCode(code).Message)
		}
	}
}
