package node

import (
	"context"

	"ottla/protocol"
	"ottla/protocol/server"
)

// Interceptor puts a dispatcher in front of a node's own. topicName is empty for an unknown id.
type Interceptor func(next server.Dispatcher, topicName func(protocol.TopicID) string) server.Dispatcher

type interceptorKey struct{}

// WithInterceptor returns the context with which a node for tests is started. No setting and no request can do that.
func WithInterceptor(ctx context.Context, intercept Interceptor) context.Context {
	return context.WithValue(ctx, interceptorKey{}, intercept)
}

// dispatcher returns the gate, and no ReadBatching if that is intercepted, because the poller must never wait.
func (n *Node) dispatcher(ctx context.Context) (server.Dispatcher, server.ReadBatching) {
	intercept, ok := ctx.Value(interceptorKey{}).(Interceptor)
	if !ok {
		return n.gate, n.gate
	}
	return intercept(n.gate, func(id protocol.TopicID) string {
		if !n.gate.open.Load() { // it has no metadata yet
			return ""
		}
		if t := n.host.Image().TopicByID(id); t != nil {
			return t.Name
		}
		return ""
	}), nil
}
