package client

import (
	"bufio"
	"context"
	"fmt"
	"net"

	"ottla/protocol/peer"
)

// DialAs connects as Dial does, and then gives up the node's rights; see peer.ActAs. The result is a
// plain Kafka connection that needs no TLS handshake and no login.
func DialAs(ctx context.Context, o Options, to Target, user peer.ActAs) (net.Conn, error) {
	c, err := handshake(ctx, o, to)
	if err != nil {
		return nil, err
	}
	nc := userConn{c.nc, c.socket}
	if err := ActAs(ctx, nc, user); err != nil {
		return nil, err
	}
	return nc, nil
}

// DialPlain is DialAs that keeps the node's rights.
func DialPlain(ctx context.Context, o Options, to Target) (net.Conn, error) {
	c, err := handshake(ctx, o, to)
	if err != nil {
		return nil, err
	}
	return userConn{c.nc, c.socket}, nil
}

// ActAs gives up the node's rights on a connection that has no call in flight, such as one to
// server.Server.ServeLocal. It closes the connection if it fails.
func ActAs(ctx context.Context, nc net.Conn, user peer.ActAs) error {
	// The reader can be dropped afterwards, because the other node sends nothing but replies.
	c := &Conn{o: Options{}.withDefaults(), nc: nc, reader: bufio.NewReader(nc)}
	ctx, cancel := context.WithTimeout(ctx, c.o.HelloTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = nc.Close() })()
	body, err := user.Append(nil)
	if err == nil {
		body, err = c.askInVersion(peer.ActAsVersion, body)
	}
	if err == nil {
		err = peer.ParseActAsReply(body)
	}
	if err != nil {
		_ = nc.Close()
		return fmt.Errorf("act as %q: %w", user.Principal.Name, err)
	}
	return nil
}

// userConn closes the socket directly, because closing a TLS stream may block.
type userConn struct {
	net.Conn
	socket net.Conn
}

func (c userConn) Close() error { return c.socket.Close() }
