package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/base/marker"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// PeerOptions are what a Peer needs besides those of its connections. Target is needed; callbacks may be nil. They run on Run's goroutine, one after the other.
type PeerOptions struct {
	Options
	// Target is the node and where it is now, and false while nobody knows. It is asked before every dial.
	Target func() (to Target, known bool)
	// Use has a connection whose Hello was right to itself: it may block, and ends the connection when it returns, which it does when the connection or ctx has ended. Nil waits for that.
	Use func(ctx context.Context, c *Conn)
	// Down follows, with what ended the connection. After a Reset the process may be gone: Refused tells, on another goroutine than this one, which connects again.
	Down func(cause error)
	// Failed follows an attempt that brought no connection. The next one comes by itself.
	Failed func(cause error)
	// Backoff is the pause after the first attempt that failed; it doubles up to MaxBackoff, and varies by half. Zero: 50 ms and 1 s.
	Backoff, MaxBackoff time.Duration
	Logger              *slog.Logger
}

// Peer keeps a connection to one node open.
type Peer struct {
	o    PeerOptions
	conn atomic.Pointer[Conn]
	wake chan struct{}
	last string // what the log was told of the last attempt

	lastClose     string // the last cause that the log was told for the end of a connection, and when
	lastCloseTime time.Time

	dialing atomic.Pointer[attempt] // the latest one, which may have ended
}

// attempt is one try to connect.
type attempt struct {
	node    protocol.BrokerID // NoBroker until PeerOptions.Target has answered
	abandon context.CancelFunc
}

// NewPeer returns a peer without a connection: Run makes it.
func NewPeer(o PeerOptions) *Peer {
	setDefault(&o.Backoff, 50*time.Millisecond)
	setDefault(&o.MaxBackoff, time.Second)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &Peer{o: o, wake: make(chan struct{}, 1)}
}

// Conn is the connection; nil while there is none. It may have ended since.
func (p *Peer) Conn() *Conn { return p.conn.Load() }

// Wake has the next attempt made now: there is news of the address.
func (p *Peer) Wake() { async.Signal(p.wake) }

// Redirect is Wake for a Target that names another node from now on. It abandons an attempt to connect to any other
// node, which lasts until HelloTimeout if that node is silent. An open connection stays.
func (p *Peer) Redirect(to protocol.BrokerID) {
	if a := p.dialing.Load(); a != nil && a.node != to {
		a.abandon()
	}
	p.Wake()
}

// Run connects, and connects again, until ctx ends. It returns nil.
func (p *Peer) Run(ctx context.Context) error {
	backoff := retry.Backoff{First: p.o.Backoff, Max: p.o.MaxBackoff}
	for ctx.Err() == nil {
		conn, err := p.dial(ctx)
		if err == nil {
			backoff.Reset()
			p.hold(ctx, conn)
		} else if p.o.Failed != nil {
			p.o.Failed(err)
		}
		pause := backoff.Next()
		retry.SleepOrWake(ctx, pause/2+rand.N(pause), p.wake)
	}
	return nil
}

var errNoAddress = errors.New("the node's address is not known yet")

func (p *Peer) dial(ctx context.Context) (*Conn, error) {
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()
	p.dialing.Store(&attempt{protocol.NoBroker, abandon}) // Redirect may come between Target and the next Store
	to, known := p.o.Target()
	err := errNoAddress
	var conn *Conn
	if known {
		p.dialing.Store(&attempt{to.Node, abandon})
		conn, err = Dial(ctx, p.o.Options, to)
	}
	if ctx.Err() == nil {
		p.tell(to, err)
	}
	return conn, err
}

// tell logs what has changed since the last attempt.
func (p *Peer) tell(to Target, err error) {
	text := "connected"
	if err != nil {
		text = err.Error()
	}
	if text == p.last {
		return
	}
	p.last = text
	switch {
	case err == nil:
		p.o.Logger.Info("connected to node", "node", to.Node, "address", to.Address)
	case errors.Is(err, errNoAddress):
		p.o.Logger.Debug("cannot connect to node", "node", to.Node, "error", err)
	default:
		p.o.Logger.WarnContext(marker.Absence, "cannot connect to node", "node", to.Node, "address", to.Address,
			"error", err)
	}
}

// hold has a connection until it ends.
func (p *Peer) hold(ctx context.Context, conn *Conn) {
	p.conn.Store(conn)
	if p.o.Use != nil {
		p.o.Use(ctx, conn)
	} else {
		select {
		case <-conn.Done():
		case <-ctx.Done():
		}
	}
	p.conn.Store(nil)
	conn.Close()
	cause := conn.Err()
	if p.o.Down != nil {
		p.o.Down(cause)
	}
	text := fmt.Sprint(conn.Node().ID, cause)
	isRepeated := text == p.lastClose && time.Since(p.lastCloseTime) < time.Minute
	if ctx.Err() != nil || isRepeated {
		return
	}
	p.lastClose, p.lastCloseTime = text, time.Now()
	p.o.Logger.Info("connection to node closed", "node", conn.Node().ID, "address", conn.Address(), "error", cause)
}
