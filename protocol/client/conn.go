package client

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"ottla/internal/base/async"
	"ottla/protocol/peer"
	"ottla/protocol/wire"
)

var (
	// errClosed is how a connection has ended that its owner closed.
	errClosed = errors.New("connection to the node was closed")
	// ErrBusy refuses a call: so many are queued or in flight already as the options allow.
	ErrBusy = errors.New("too many requests are queued for the other node")
	// errOtherNode: another node has answered than the one that was wanted.
	errOtherNode = errors.New("a different node answered at this address")
)

// Reset tells whether a connection has ended as those of a process do that is no more: closed or reset by the other side. What timed out has not.
func Reset(err error) bool {
	for _, e := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// Conn is a connection to another node whose Hello was right. Its methods may be called from any goroutine.
type Conn struct {
	o        Options
	socket   net.Conn        // closed directly, because closing a TLS stream may block
	nc       net.Conn        // socket, or the TLS stream over it
	raw      syscall.RawConn // of nc if that is plain TCP, else nil
	target   Target
	node     peer.Identity
	versions []peer.KeyVersions
	reader   *bufio.Reader

	encrypted bool

	filled  chan struct{} // room for one: there is something to write
	done    chan struct{} // closed at the end
	running sync.WaitGroup

	// mu guards all that follows. No callback is called under it, and nothing blocks but writeDrained, briefly.
	mu       sync.Mutex
	nextID   int32
	drained  bool // the newest frame is answered, so the socket has nothing left to send
	pending  map[int32]*call
	queue    [][]byte
	queued   int64         // bytes of the queue, and of what is being written
	room     chan struct{} // closed, and replaced, when bytes have been written; nil: nobody waits
	finished bool
	cause    error
}

// call waits for its reply. One that was given up keeps its place until the reply comes: done is nil then.
type call struct {
	flexible bool // the reply's header has tags
	done     func([]byte, error)
	stop     func() bool // the end of its context needs no looking after any more; nil in between
}

// Node is who answered the Hello.
func (c *Conn) Node() peer.Identity { return c.node }

// Address is where it was dialed.
func (c *Conn) Address() string { return c.target.Address }

// Version is the highest version of a key that both sides speak, false if there is none.
func (c *Conn) Version(key int16) (int16, bool) { return peer.Highest(c.versions, key) }

// Done is closed when the connection has ended, for whatever reason.
func (c *Conn) Done() <-chan struct{} { return c.done }

// Err tells why it ended; nil before. Reset tells more.
func (c *Conn) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cause
}

// Close ends the connection and waits for its goroutines: calls in flight get errClosed. It must not be called from a callback.
func (c *Conn) Close() {
	c.fail(errClosed)
	c.running.Wait()
}

// End ends the connection and waits for nothing: calls in flight get cause. Close has still to follow.
func (c *Conn) End(cause error) { c.fail(cause) }

// fail ends the connection; the first cause counts.
func (c *Conn) fail(cause error) {
	c.mu.Lock()
	if c.finished {
		c.mu.Unlock()
		return
	}
	c.finished, c.cause = true, cause
	pending := c.pending
	c.pending, c.queue = nil, nil
	c.mu.Unlock()
	close(c.done)
	_ = c.socket.Close()
	for _, p := range pending {
		if p.done != nil {
			p.stop()
			p.done(nil, cause)
		}
	}
}

// Go makes a call and returns at once. done is called once: with the reply, which it owns, or an error: ErrBusy (before Go returns), the end of ctx, or of the connection.
// It runs on the connection's reader or whoever ends ctx, and must not block.
func (c *Conn) Go(ctx context.Context, key, version int16, body []byte, done func([]byte, error)) {
	if err := c.start(ctx, key, version, body, done); err != nil {
		done(nil, err)
	}
}

func (c *Conn) start(ctx context.Context, key, version int16, body []byte, done func([]byte, error)) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.finished:
		return c.cause
	case len(c.pending) >= c.o.MaxInFlight || c.queued > 0 && c.queued+int64(len(body)) > c.o.MaxQueued:
		return ErrBusy
	}
	id := c.enqueue(key, version, body)
	p := &call{flexible: wire.FlexibleResponse(key, version), done: done}
	p.stop = context.AfterFunc(ctx, func() { c.giveUp(id, ctx.Err()) })
	c.pending[id] = p
	return nil
}

// enqueue writes a frame, or puts it into the queue. The caller holds mu.
func (c *Conn) enqueue(key, version int16, body []byte) int32 {
	c.nextID = max(c.nextID+1, 0) // never negative
	frame := appendFrame(key, version, c.nextID, c.o.ClientID, body)
	frame = c.writeNow(frame)
	c.drained = false
	if len(frame) == 0 {
		return c.nextID
	}
	c.queue = append(c.queue, frame)
	c.queued += int64(len(frame))
	async.Signal(c.filled)
	return c.nextID
}

// maxWriteNow is the largest frame that its sender writes itself.
const maxWriteNow = 4 << 10

// writeNow writes as much of a small frame as an idle socket takes without waiting, and returns the rest. That
// saves waking the writer's goroutine. The caller holds mu.
func (c *Conn) writeNow(frame []byte) []byte {
	if c.queued > 0 || len(frame) > maxWriteNow {
		return frame
	}
	var written int
	var err error
	if c.raw != nil {
		written, err = c.writeRaw(frame)
	} else if _, isTCP := c.socket.(*net.TCPConn); isTCP && c.drained {
		written, err = c.writeDrained(frame)
	}
	if err != nil {
		go c.fail(fmt.Errorf("write to %s: %w", c.target.Address, err)) // it takes mu, and calls callbacks
		return nil
	}
	return frame[written:]
}

func (c *Conn) writeRaw(frame []byte) (written int, err error) {
	if closed := c.raw.Control(func(fd uintptr) { written, err = syscall.Write(int(fd), frame) }); closed != nil {
		return 0, closed
	}
	if errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EINTR) {
		return 0, nil
	}
	return written, err
}

// writeDrained is for TLS, which cannot write a part of a frame. An empty socket takes a small one at once. The
// deadline is for a peer that answers requests without reading them.
func (c *Conn) writeDrained(frame []byte) (int, error) {
	if err := c.nc.SetWriteDeadline(time.Now().Add(time.Second)); err != nil {
		return 0, err
	}
	return c.nc.Write(frame)
}

// giveUp answers a call whose context has ended.
func (c *Conn) giveUp(id int32, err error) {
	c.mu.Lock()
	p := c.pending[id]
	var done func([]byte, error)
	if p != nil {
		done, p.done = p.done, nil
	}
	c.mu.Unlock()
	if done != nil {
		done(nil, err)
	}
}

// Call makes a call and waits for its reply. Errors as Go's.
func (c *Conn) Call(ctx context.Context, key, version int16, body []byte) ([]byte, error) {
	type result struct {
		reply []byte
		err   error
	}
	got := make(chan result, 1)
	c.Go(ctx, key, version, body, func(reply []byte, err error) { got <- result{reply, err} })
	r := <-got
	return r.reply, r.err
}

// Send sends a call that has no reply. It waits for room in the queue, and no longer: that it returns nil says nothing of whether it will arrive.
// Errors: the end of ctx, or of the connection.
func (c *Conn) Send(ctx context.Context, key, version int16, body []byte) error {
	for {
		c.mu.Lock()
		if c.finished {
			c.mu.Unlock()
			return c.Err()
		}
		if c.queued == 0 || c.queued+int64(len(body)) <= c.o.MaxQueued {
			c.enqueue(key, version, body)
			c.mu.Unlock()
			return nil
		}
		if c.room == nil {
			c.room = make(chan struct{})
		}
		room := c.room
		c.mu.Unlock()
		select {
		case <-room:
		case <-c.done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (c *Conn) readLoop() {
	defer c.running.Done()
	for {
		id, body, err := readReply(c.nc, c.reader, c.o.MaxReply, c.o.FrameTimeout, c.o.Memory)
		if err == nil {
			err = c.reply(id, body)
		}
		if err != nil {
			c.fail(err)
			return
		}
	}
}

// reply answers the call that it belongs to.
func (c *Conn) reply(id int32, body []byte) error {
	c.mu.Lock()
	p, known := c.pending[id]
	delete(c.pending, id)
	c.drained = c.drained || id == c.nextID
	finished := c.finished
	var done func([]byte, error)
	if known {
		done, p.done = p.done, nil
	}
	c.mu.Unlock()
	switch {
	case done != nil:
		p.stop()
		var err error
		if p.flexible {
			body, err = withoutTags(body)
		}
		done(body, err)
		return err
	case !known && !finished:
		return fmt.Errorf("unknown correlation id %d: %w", id, errBadReply)
	}
	return nil
}

// writeAtOnce is about how many bytes one write takes, so that a slow peer is given time in proportion.
const writeAtOnce = 256 << 10

func (c *Conn) writeLoop() {
	defer c.running.Done()
	for {
		select {
		case <-c.filled:
		case <-c.done:
			return
		}
		for frames, size := c.take(); size > 0; frames, size = c.take() {
			if c.encrypted && len(frames) > 1 { // TLS has no writev: each frame would be a system call
				frames = net.Buffers{bytes.Join(frames, nil)}
			}
			err := c.nc.SetWriteDeadline(time.Now().Add(c.o.WriteTimeout + time.Duration(size/frameRate)*time.Second))
			if err == nil {
				_, err = frames.WriteTo(c.nc)
			}
			if err != nil {
				c.fail(err)
				return
			}
			c.wrote(size)
		}
	}
}

// take is what is to be written next.
func (c *Conn) take() (frames net.Buffers, size int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for n < len(c.queue) && (n == 0 || size+int64(len(c.queue[n])) <= writeAtOnce) {
		size += int64(len(c.queue[n]))
		n++
	}
	frames = c.queue[:n:n]
	if c.queue = c.queue[n:]; len(c.queue) == 0 {
		c.queue = nil
	}
	return frames, size
}

func (c *Conn) wrote(size int64) {
	c.mu.Lock()
	c.queued -= size
	room := c.room
	c.room = nil
	c.mu.Unlock()
	if room != nil {
		close(room)
	}
}
