package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ottla/protocol"
)

// CallOwn makes a call with one of ottla's own keys, and waits for the reply until ctx ends. After an
// error the broker may still have executed it.
func (p *Pool) CallOwn(ctx context.Context, to protocol.BrokerID, key, version int16, body []byte) ([]byte, error) {
	began, l := time.Now(), p.link(linkKey{to: to})
	c, err := p.ConnFor(ctx, to, key, version)
	if err != nil {
		return nil, err
	}
	reply, err := c.Call(ctx, key, version, body)
	if err == nil {
		l.touch()
	} else if waited := time.Since(began); errors.Is(err, context.DeadlineExceeded) && l.silentFor() >= waited {
		c.End(errUnresponsive)
	}
	return reply, err
}

// ConnFor waits for the connection to a broker, which must support a version of one of ottla's own keys. The
// connection remains the pool's.
func (p *Pool) ConnFor(ctx context.Context, to protocol.BrokerID, key, version int16) (*Conn, error) {
	c, err := p.connection(ctx, p.link(linkKey{to: to}))
	if err != nil {
		return nil, err
	}
	if highest, ok := c.Version(key); !ok || highest < version {
		return nil, fmt.Errorf("broker %d does not support version %d of API key %d", to, version, key)
	}
	return c, nil
}

// Connect waits until there is a connection to a broker. A caller that gets an error knows that it has sent nothing.
func (p *Pool) Connect(ctx context.Context, to protocol.BrokerID) error {
	_, err := p.connection(ctx, p.link(linkKey{to: to}))
	return err
}

// connection waits for a link's connection, or for the next attempt to open it to fail.
func (p *Pool) connection(ctx context.Context, l *link) (*Conn, error) {
	type result struct {
		conn *Conn
		err  error
	}
	results := make(chan result, 1)
	l.withConn(func(c *Conn, err error) { results <- result{c, err} })
	select {
	case r := <-results:
		return r.conn, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-p.ctx.Done():
		return nil, errClosed
	}
}
