package handlers

// Registry (key 10008), version 0: a node brings a request to the coordinator of the schema registry. Only
// nodes of the cluster may call it, because the request names its user. The registry defines both bodies.
//
// A client sends such a request to any broker, in DescribeCluster under protocol.RegistryTag. The registry
// checks the ACLs of both.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/server"
)

// Registry is the schema registry. Its methods do not wait, and keep nothing of request. They call done once,
// from any goroutine and possibly before they return. The caller calls release when it has taken the response,
// or no longer waits for it.
type Registry interface {
	// Start begins the request of a client.
	Start(from audit.Client, request []byte, done func(response []byte)) (release func())
	// StartForwarded begins a request that another node has brought.
	StartForwarded(request []byte, done func(response []byte)) (release func())
}

func hasRegistry(o *Options) bool { return o.Nodes != nil && o.Registry != nil }

func (h *Handlers) registry(row *row, c *server.Call) {
	var release func()
	r := &request{Handlers: h, call: c, row: row}
	parked := parkRaw(r, c.Received.Add(defaultTimeout), func(c *server.Call, response []byte, err error) {
		c.Reply.SetError(protocol.ErrorCode(err))
		c.Reply.SetBuf(append(c.Reply.Buf(), response...))
		release()
	})
	release = h.Registry.StartForwarded(c.Body, parked.calledWith)
}

// askRegistry parks a DescribeCluster request that has protocol.RegistryTag, and reports whether req is one.
func (r *request) askRegistry(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) (asked bool) {
	body, asked := tagged.Find(&req.UnknownTags, protocol.RegistryTag)
	if !asked || r.Registry == nil {
		return false
	}
	var release func()
	parked := park(r, r.call.Received.Add(defaultTimeout), func(response []byte, err error) kmsg.Response {
		release()
		if resp.ErrorCode = r.code(err); err == nil {
			resp.UnknownTags.Set(protocol.RegistryTag, response)
		}
		return resp
	})
	release = r.Registry.Start(auditedClient(r.call), body, parked.calledWith)
	return true
}
