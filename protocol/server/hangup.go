package server

import (
	"io"
	"sync"
	"time"
)

// hangUpCheckInterval is how long a client's close may go unnoticed while its connection is not read.
const hangUpCheckInterval = time.Second

// hangUpWatch notices that a client has closed its connection while the reader waits for something else. Unread
// requests would hide the close from a read, so it asks the kernel for the socket's state. If the socket's buffer is
// full, the close has not even arrived, and the connection lasts until its longest poll ends.
type hangUpWatch struct {
	mu     sync.Mutex
	active bool
	timer  *time.Timer // nil until first needed
}

// start runs on the reader's goroutine.
func (w *hangUpWatch) start(c *Conn) {
	if c.raw == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.active = true
	if w.timer == nil {
		w.timer = time.AfterFunc(hangUpCheckInterval, func() { w.check(c) })
	} else {
		w.timer.Reset(hangUpCheckInterval)
	}
}

func (w *hangUpWatch) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.active = false
}

func (w *hangUpWatch) check(c *Conn) {
	w.mu.Lock()
	active, timer := w.active, w.timer
	w.mu.Unlock()
	if !active || c.reached(connClosed) {
		return
	}
	c.mu.Lock()
	raw := c.raw
	c.mu.Unlock()
	closed := false
	_ = raw.Control(func(fd uintptr) { closed = peerClosed(int(fd)) })
	if closed {
		c.Abort(io.EOF)
		return
	}
	timer.Reset(hangUpCheckInterval)
}
