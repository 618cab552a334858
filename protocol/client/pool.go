package client

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/protocol"
)

// PoolOptions configure a Pool. All are required.
type PoolOptions struct {
	Connection Options
	// Purpose names the pool in its client id and in log lines.
	Purpose string
	// Locate returns the address of a broker, or false if it is not registered.
	Locate func(protocol.BrokerID) (Target, bool)
	Logger *slog.Logger
}

// Pool sends Kafka requests to other brokers. It connects to a broker at the first request and keeps
// the connection. It is safe for concurrent use.
//
// A broker answers in request order, and WriteTxnMarkers can take long. Markers therefore have their
// own connections, so that producers do not wait for unrelated partitions.
type Pool struct {
	o       PoolOptions
	ctx     context.Context // of the connections
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex
	links map[linkKey]*link
}

type linkKey struct {
	to      protocol.BrokerID
	markers bool
}

// link is one connection of a pool, and the requests that wait for it to open.
type link struct {
	peer *Peer

	mu       sync.Mutex
	waiting  []func(*Conn, error)
	lastSeen time.Time // when the connection opened, or the last response arrived
}

// callTimeout bounds Pool.Call.
const callTimeout = 5 * time.Second

// errUnresponsive ends a connection that may be dead, so that the next request gets a new one.
var errUnresponsive = errors.New("no response from the broker within the request timeout")

// NewPool returns a pool without connections. Close must follow.
func NewPool(o PoolOptions) *Pool {
	o.Connection.ClientID = "ottla-" + o.Purpose
	o.Logger = o.Logger.With(slog.String("purpose", o.Purpose))
	p := &Pool{o: o, links: map[linkKey]*link{}}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Send sends req, in its own version, and returns at once. done is called once, from any goroutine
// and possibly before Send returns; it must not block.
//
// After a timeout or a closed connection the broker may still have executed the request. If no
// connection can be opened, done is called without waiting for the timeout, so that the caller can
// turn to another broker.
func (p *Pool) Send(to protocol.BrokerID, req kmsg.Request, timeout time.Duration, done func(kmsg.Response, error)) {
	ctx, cancel := context.WithTimeout(p.ctx, timeout)
	var once sync.Once
	finish := func(resp kmsg.Response, err error) {
		once.Do(func() {
			cancel()
			done(resp, err)
		})
	}
	context.AfterFunc(ctx, func() { finish(nil, context.Cause(ctx)) })
	l := p.link(linkKey{to, req.Key() == kmsg.WriteTxnMarkers.Int16()})
	l.withConn(func(c *Conn, err error) {
		if err != nil {
			finish(nil, err)
			return
		}
		c.Request(ctx, req, func(resp kmsg.Response, err error) {
			if err == nil {
				l.touch()
			} else if errors.Is(err, context.DeadlineExceeded) && l.silentFor() >= timeout {
				c.End(errUnresponsive)
			}
			finish(resp, err)
		})
	})
}

// Call is Send that waits for the response, for five seconds at most or until ctx ends.
func (p *Pool) Call(ctx context.Context, to protocol.BrokerID, req kmsg.Request) (kmsg.Response, error) {
	return async.AwaitResult(ctx, func(done func(kmsg.Response, error)) { p.Send(to, req, callTimeout, done) })
}

// Close closes the connections and waits for their goroutines. Pending requests fail.
func (p *Pool) Close() {
	p.mu.Lock()
	p.cancel()
	p.mu.Unlock()
	p.running.Wait()
}

func (p *Pool) link(key linkKey) *link {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.links[key]; l != nil {
		return l
	}
	l := &link{}
	l.peer = NewPeer(PeerOptions{
		Options: p.o.Connection, Logger: p.o.Logger, Use: l.hold,
		Target: func() (Target, bool) { return p.o.Locate(key.to) },
		Failed: func(cause error) { l.release(nil, cause) },
	})
	p.links[key] = l
	if p.ctx.Err() == nil {
		p.running.Go(func() { _ = l.peer.Run(p.ctx) }) // Run always returns nil
	}
	return l
}

// withConn calls f as soon as there is a connection, or when the next attempt to connect has failed.
func (l *link) withConn(f func(*Conn, error)) {
	l.mu.Lock()
	c := l.peer.Conn()
	if c == nil {
		l.waiting = append(l.waiting, f)
	}
	l.mu.Unlock()
	if c != nil {
		f(c, nil)
	} else {
		l.peer.Wake()
	}
}

// hold releases the waiting requests and keeps the connection until it ends.
func (l *link) hold(ctx context.Context, c *Conn) {
	l.touch()
	l.release(c, nil)
	select {
	case <-c.Done():
	case <-ctx.Done():
	}
}

func (l *link) release(c *Conn, err error) {
	l.mu.Lock()
	waiting := l.waiting
	l.waiting = nil
	l.mu.Unlock()
	for _, f := range waiting {
		f(c, err)
	}
}

func (l *link) touch() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastSeen = time.Now()
}

func (l *link) silentFor() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.lastSeen)
}
