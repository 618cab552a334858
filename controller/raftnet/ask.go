package raftnet

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/client"
)

// Ask makes one of Kafka's own calls on a node's connection, in the version of req, and returns at once. done is called as by client.Conn.Go. Errors: Go's; peer.ErrMalformed.
func Ask(ctx context.Context, c *client.Conn, req kmsg.Request, done func(kmsg.Response, error)) {
	c.Request(ctx, req, done)
}

// Call is Ask that waits for the answer; ctx bounds that.
func Call[Resp kmsg.Response](ctx context.Context, c *client.Conn, req kmsg.Request) (resp Resp, err error) {
	done := make(chan struct{})
	Ask(ctx, c, req, func(r kmsg.Response, e error) {
		if err = e; e == nil {
			resp = r.(Resp)
		}
		close(done)
	})
	<-done
	return resp, err
}
