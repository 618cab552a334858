package node

import (
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// pacer enforces one max.connection.creation.rate.
type pacer struct {
	perSecond atomic.Int64 // 0: no limit

	mu        sync.Mutex
	paidUntil time.Time // the accepted connections have used up the rate until then
}

// charge counts a connection and returns how long to hold it back. It allows a burst of one second's
// connections. A nil pacer has no limit.
func (p *pacer) charge() time.Duration {
	if p == nil {
		return 0
	}
	rate := p.perSecond.Load()
	if rate == 0 {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if burst := time.Now().Add(-time.Second); p.paidUntil.Before(burst) {
		p.paidUntil = burst
	}
	p.paidUntil = p.paidUntil.Add(time.Second / time.Duration(rate))
	return time.Until(p.paidUntil)
}

// pacedListener enforces the connection rates of a listener and of its broker. As in Kafka, connections
// beyond a rate wait in the kernel's backlog.
type pacedListener struct {
	net.Listener
	own       pacer
	broker    *pacer // shared with other listeners; nil if this one is exempt
	closed    chan struct{}
	closeOnce sync.Once
}

func newPacedListener(l net.Listener, broker *pacer) *pacedListener {
	return &pacedListener{Listener: l, broker: broker, closed: make(chan struct{})}
}

func (l *pacedListener) Accept() (net.Conn, error) { return l.acceptFrom(l.Listener) }

// secondSocket is another address of a listener, and shares its rates.
type secondSocket struct {
	net.Listener
	first *pacedListener
}

func (s secondSocket) Accept() (net.Conn, error) { return s.first.acceptFrom(s.Listener) }

// acceptFrom holds a connection back for at most a second for each socket that shares the rate.
func (l *pacedListener) acceptFrom(socket net.Listener) (net.Conn, error) {
	nc, err := socket.Accept()
	if err != nil {
		return nil, err
	}
	wait := max(l.own.charge(), l.broker.charge())
	if wait <= 0 {
		return nc, nil
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nc, nil
	case <-l.closed:
		_ = nc.Close() // nothing was sent on it
		return nil, net.ErrClosed
	}
}

func (l *pacedListener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return l.Listener.Close()
}
