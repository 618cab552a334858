package client

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/peer"
)

// Request sends a Kafka request in its own version and returns at once. done is called as by Go.
// Errors: those of Go, and peer.ErrMalformed.
func (c *Conn) Request(ctx context.Context, req kmsg.Request, done func(kmsg.Response, error)) {
	key, version := req.Key(), req.GetVersion()
	c.Go(ctx, key, version, req.AppendTo(nil), func(reply []byte, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		done(DecodeResponse(key, version, reply))
	})
}

// DecodeResponse parses the body of a Kafka response. Its errors wrap peer.ErrMalformed.
func DecodeResponse(key, version int16, body []byte) (resp kmsg.Response, err error) {
	defer func() {
		if r := recover(); r != nil {
			resp, err = nil, fmt.Errorf("response to API key %d: decoder panicked with %v: %w", key, r,
				peer.ErrMalformed)
		}
	}()
	if resp = kmsg.ResponseForKey(key); resp == nil {
		return nil, peer.ErrMalformed
	}
	resp.SetVersion(version)
	if err := resp.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("response to API key %d: %w: %w", key, err, peer.ErrMalformed)
	}
	return resp, nil
}
