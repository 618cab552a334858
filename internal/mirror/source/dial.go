package source

import (
	"context"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"ottla/internal/base/login"
)

// dialError says which address has failed, which a client of several brokers does not.
type dialError struct {
	address    string
	advertised bool // the source has named the address, and the operator has not
	handshake  bool // TCP has worked, and TLS has not
	cause      error
}

func (e *dialError) Error() string { return e.address + ": " + e.cause.Error() }
func (e *dialError) Unwrap() error { return e.cause }

// dialer bounds each dial, and fails with a dialError.
type dialer struct {
	connect DialFunc
	seeds   []string
	// silent has the *dialError of each address that has just timed out. franz-go dials it again at once, which would
	// use up the time that a request has for another broker.
	silent sync.Map
}

func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if failed, ok := d.silent.Load(address); ok {
		return nil, failed.(*dialError)
	}
	bounded, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := d.connect(bounded, network, address)
	if err == nil {
		return conn, nil
	}
	failed := &dialError{address, !slices.Contains(d.seeds, address), is[*login.HandshakeError](err), err}
	if timedOut(err) && ctx.Err() == nil {
		// After a context's error, franz-go would try no other broker.
		failed.cause = &net.OpError{Op: "dial", Net: network, Err: os.ErrDeadlineExceeded}
		d.silent.Store(address, failed)
		time.AfterFunc(time.Second, func() { d.silent.Delete(address) })
	}
	return nil, failed
}
