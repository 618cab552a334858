package server

import (
	"time"

	"ottla/internal/base/mem"
	"ottla/internal/meta/report"
)

// Dispatcher handles calls. Dispatch runs on the connection's reader, in request order, so whatever must keep that
// order, such as an append, happens here. Before it returns, it calls exactly one of Done, DoneThenClose, NoReply, Park,
// ParkLight and Close.
type Dispatcher interface{ Dispatch(c *Call) }

// Flusher runs the group commit at the end of a pass: one disk sync for all that the pass has appended. It runs on the
// connection's reader, which reads nothing meanwhile, so it leaves long work to other goroutines.
type Flusher interface {
	FlushIsDue() bool // cheap
	RunFlush()
}

// Finisher builds the response of a parked call. It may read a log, but never waits. It runs with no lock held, after
// the Finish of every earlier call on the connection.
//
// The calls of a closed connection are finished too, woken or not, so that they can unregister. Alive is then false,
// the response is dropped, and a Wake may still follow.
type Finisher interface{ Finish(c *Call) }

// Call is one request and its response. The connection reuses it after the response is sent.
type Call struct {
	Key, Version  int16
	CorrelationID int32
	ClientID      string    // interned per connection
	Body          []byte    // what follows the header; valid and mutable until Dispatch returns
	Received      time.Time // when the frame was complete
	Raw           bool      // Body is a whole frame, and the response gets no header: see Conn.SetRawFrames
	Conn          *Conn
	Reply         Reply // the handler fills it in
	Scratch       any   // for the handler's own use

	// Set in Dispatch, and read by the writer once dispatched is true.
	outcome  outcome
	closeErr error
	finisher Finisher
	size     int // of a response that was finished in Dispatch

	held       int64          // bytes taken from the budget of responses, by Hold and for Reply
	heldFrom   *mem.Semaphore // that budget
	charged    int64          // the part of held that is for Reply
	buildToken chan struct{}  // from AwaitRoom to the end of Dispatch: where to return the token
	finished   bool           // Finish has begun; belongs to the writer

	// Guarded by responseQueue.mu.
	dispatched bool // Dispatch has returned
	woken      bool
	light      bool // counted in ring.light
}

// outcome is what Dispatch has decided.
type outcome uint8

const (
	undecided outcome = iota
	replyNow
	replyNever
	replyLater
	closeConn
)

func (c *Call) decide(o outcome) {
	if c.outcome != undecided {
		panic("server: a call was answered twice")
	}
	c.outcome = o
}

// Done says that the response is complete. Dispatch only.
func (c *Call) Done() { c.decide(replyNow) }

// NoReply says that no response is sent (acks=0). The call still keeps its place in the order.
func (c *Call) NoReply() {
	c.Conn.traffic.unanswered.Store(true)
	c.decide(replyNever)
}

// Close stops reading, closes the connection once the earlier responses are sent, and logs err.
func (c *Call) Close(err error) {
	c.decide(closeConn)
	c.closeErr = err
}

// DoneThenClose is Close for a call that has a response, which is the connection's last.
func (c *Call) DoneThenClose(err error) {
	c.decide(replyNow)
	c.closeErr = err
}

// Park says that the response comes later, like a delayed operation in Kafka's purgatory. From now on any goroutine may
// call Wake, once. Finish never runs before Dispatch has returned.
func (c *Call) Park(f Finisher) {
	c.decide(replyLater)
	c.finisher = f
}

// ParkAgain is for a Finish that has written no response, while Alive is true. Finish runs again after another Wake.
func (c *Call) ParkAgain() {
	q := &c.Conn.responses
	q.mu.Lock()
	defer q.mu.Unlock()
	c.woken, c.finished = false, false
}

// ParkLight is Park for a call that waits long and holds little. Up to 2,048 of them do not count towards
// Options.MaxInFlight. The first MaxInFlight of them are free. The others need room in a quarter of the memory for
// responses, which leaves another quarter to Hold.
func (c *Call) ParkLight(f Finisher) {
	c.Park(f)
	q := &c.Conn.responses
	q.mu.Lock()
	light := q.calls.light // only this goroutine raises it
	q.mu.Unlock()
	if light < q.calls.limit || light < maxLight && c.holdOfPart(lightCost, 4) {
		q.mu.Lock()
		defer q.mu.Unlock()
		c.light = true
		q.calls.light++
	}
}

// Wake marks a parked call as ready, and never blocks. Finish runs on the connection's writer once all earlier calls
// are finished. After the connection has closed, Wake does nothing.
func (c *Call) Wake() { c.Conn.responses.wake(c) }

// Alive is false once the connection has closed. Whatever waits for the call's sake may then end early.
func (c *Call) Alive() bool { return !c.Conn.reached(connClosed) }

// Throttle stops reading the connection for d. The response is sent at once and tells the client (KIP-219).
func (c *Call) Throttle(d time.Duration) {
	now := time.Now()
	c.Conn.Account().Add(now, report.UsedThrottleMs, d.Milliseconds())
	c.Conn.mute(now.Add(d))
	c.Conn.server.o.Metrics.throttle()
}

// AwaitRoom is called before building a response that may be much larger than its request. It waits while the unsent
// responses of all connections exceed their budget, and lets one such response per processor be built at a time.
// An error means that the connection or the server has ended; pass it to Close. Dispatch only.
func (c *Call) AwaitRoom() error {
	conn, s := c.Conn, c.Conn.server
	if s == nil || conn.reader.batching.inPoller {
		return nil // the zero Conn has no budget, and the poller dispatches only calls with small responses
	}
	own := conn.share()
	if own.replies.Overdrawn() || len(own.buildTokens) == cap(own.buildTokens) {
		conn.reader.pause() // some of the unsent responses may be this connection's
		defer conn.reader.resume()
	}
	select {
	case own.buildTokens <- struct{}{}:
		c.buildToken = own.buildTokens
	case <-conn.done:
		return conn.stopCause()
	case <-s.stop:
		return errStopped
	}
	if own.replies.Overdrawn() && !own.replies.AcquireUnless(0, conn.done, s.stop) {
		return conn.stopCause()
	}
	return nil
}

// Await blocks the connection's later requests until done is closed. It is for a call that needs an answer from
// elsewhere and must not be overtaken. Earlier responses are sent meanwhile. An error means that the connection or the
// server has ended; pass it to Close. Dispatch only.
func (c *Call) Await(done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	default:
	}
	conn := c.Conn
	if conn.server == nil { // the zero Conn
		<-done
		return nil
	}
	conn.reader.pause()
	defer conn.reader.resume()
	select {
	case <-done:
		return nil
	case <-conn.done:
		return conn.stopCause()
	case <-conn.server.stop:
		return errStopped
	}
}

func (c *Call) returnBuildToken() {
	if c.buildToken != nil {
		<-c.buildToken
		c.buildToken = nil
	}
}

// Hold reserves n bytes for what the call keeps while it is parked, until its response is sent. If it returns false,
// memory is short, and the handler should answer at once.
func (c *Call) Hold(n int) bool { return c.holdOfPart(n, 2) }

// HoldForReply is Hold for bytes that will be in the response's buffer, where they then do not count again. It gives up
// earlier than Hold, so that clients that are slow to read such responses leave the others room to wait.
func (c *Call) HoldForReply(n int) bool {
	if !c.holdOfPart(n, 4) {
		return false
	}
	c.charged += int64(n)
	return true
}

// AwaitReplyMemory is AwaitRoom for n bytes of the response's buffer. It charges them at once, so the call does not
// keep others from building their responses, however long its own takes. Dispatch only.
func (c *Call) AwaitReplyMemory(n int) error {
	if err := c.AwaitRoom(); err != nil || c.buildToken == nil {
		return err
	}
	c.charge(int64(n))
	c.returnBuildToken()
	return nil
}

// holdOfPart reserves n bytes if the budget then stays within its first 1/parts.
func (c *Call) holdOfPart(n int, parts int64) bool {
	if c.Conn.server == nil {
		return true // the zero Conn has no budget
	}
	from := c.budget()
	if !from.TryAdd(int64(n), from.Max-from.Max/parts) {
		return false
	}
	c.addHeld(int64(n), from)
	return true
}

// chargeReply charges the response's buffer, unless it is small. It may overdraw the budget: see AwaitRoom.
func (c *Call) chargeReply() {
	if more := c.Reply.memory() - c.charged; more > smallBuffer {
		c.charge(more)
	}
}

func (c *Call) charge(n int64) {
	c.charged += n
	from := c.budget()
	c.addHeld(n, from)
	from.Add(n)
}

// budget returns where the call's memory comes from. A call keeps its budget if its connection becomes a node's.
func (c *Call) budget() *mem.Semaphore {
	if c.held > 0 {
		return c.heldFrom
	}
	return c.Conn.share().replies
}

func (c *Call) addHeld(n int64, from *mem.Semaphore) {
	c.held += n
	c.heldFrom = from
	replyHold(c.Conn).bytes.Add(n)
}

// release drops the response and returns all memory.
func (c *Call) release() {
	c.Reply.Reset()
	if c.held > 0 {
		replyHold(c.Conn).bytes.Add(-c.held)
		c.heldFrom.Add(-c.held)
		c.held, c.charged, c.heldFrom = 0, 0, nil
	}
}

// reset prepares a released call for another request. Conn and Scratch stay. The caller holds responseQueue.mu.
func (c *Call) reset() {
	c.Body, c.finisher, c.closeErr = nil, nil, nil
	c.outcome, c.size, c.Raw = undecided, 0, false
	c.dispatched, c.woken, c.finished = false, false, false
}

// ready reports whether the writer can take the call. The caller holds responseQueue.mu.
func (c *Call) ready() bool {
	return c.dispatched && (c.outcome != replyLater || c.woken)
}
