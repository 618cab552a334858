package httpserver

import (
	"context"
	"net/netip"
	"sync"
	"time"
)

const (
	parallelLogins = 2 // of one loginSource
	maxLoginWait   = 15 * time.Second
)

// loginQueues makes the checks of one password from one address wait for each other. sasl.Throttle counts a
// check as failed until it has succeeded, so it would refuse a burst of requests with the right password.
// Requests with another password have another queue, so the right one does not wait behind an old one.
// The zero value is ready for use.
type loginQueues struct {
	mu     sync.Mutex
	queues map[loginSource]*loginQueue // only those with requests
}

type loginSource struct {
	address        netip.Addr
	user, password string
}

type loginQueue struct {
	slots    chan struct{}
	requests int // that hold a slot or wait for one
}

// run calls check, unless ctx ends or maxLoginWait passes before a slot is free.
func (l *loginQueues) run(ctx context.Context, from loginSource, check func()) (called bool) {
	q := l.join(from)
	defer l.leave(from, q)
	select {
	case q.slots <- struct{}{}:
		defer func() { <-q.slots }()
		check()
		return true
	case <-ctx.Done():
	case <-time.After(maxLoginWait):
	}
	return false
}

func (l *loginQueues) join(from loginSource) *loginQueue {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queues == nil {
		l.queues = map[loginSource]*loginQueue{}
	}
	q := l.queues[from]
	if q == nil {
		q = &loginQueue{slots: make(chan struct{}, parallelLogins)}
		l.queues[from] = q
	}
	q.requests++
	return q
}

func (l *loginQueues) leave(from loginSource, q *loginQueue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if q.requests--; q.requests == 0 {
		delete(l.queues, from)
	}
}
