package node

import (
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// pacedListener enforces listener.name.NAME.max.connection.creation.rate. As in Kafka, connections
// beyond the rate wait in the kernel's backlog. One goroutine calls Accept.
type pacedListener struct {
	net.Listener
	perSecond atomic.Int64 // 0: no limit
	paidUntil time.Time    // the accepted connections have used up the rate until then
	closed    chan struct{}
	closeOnce sync.Once
}

func newPacedListener(l net.Listener) *pacedListener {
	return &pacedListener{Listener: l, closed: make(chan struct{})}
}

// Accept allows a burst of one second's connections, and holds each further one back for at most a second.
func (l *pacedListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	rate := l.perSecond.Load()
	if err != nil || rate == 0 {
		return nc, err
	}
	if burst := time.Now().Add(-time.Second); l.paidUntil.Before(burst) {
		l.paidUntil = burst
	}
	l.paidUntil = l.paidUntil.Add(time.Second / time.Duration(rate))
	timer := time.NewTimer(time.Until(l.paidUntil))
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
