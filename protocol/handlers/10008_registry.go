package handlers

// Registry (key 10008), version 0: a node brings a request to the coordinator of the schema registry. Only
// nodes of the cluster may call it, because the request names its user. The registry defines both bodies.
//
// A client sends such a request to any broker, in DescribeCluster under protocol.RegistryTag. The registry
// checks the ACLs of both.

import (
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

// askRegistry answers protocol.RegistryTag. The registry audits its changes itself, as it does those over HTTP.
func askRegistry(c *privateCall) (any, error) {
	var release func()
	return answerLater(c, defaultTimeout, func(done func([]byte, error)) {
		release = c.Registry.Start(auditedClient(c.call), c.body, func(response []byte) { done(response, nil) })
	}, func(response []byte, err error) (any, error) {
		release()
		return response, err
	})
}
