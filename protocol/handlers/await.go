package handlers

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/purgatory"
	"ottla/protocol/server"
)

// defaultTimeout is for requests without a timeout of their own. It is Kafka's request.timeout.ms, for which its
// brokers wait for their controller.
const defaultTimeout = 30 * time.Second

// await calls start, and parks the call until start's work calls done. answer turns that result into the response.
// After the timeout, answer gets REQUEST_TIMED_OUT instead, though the work may still succeed. A late or second call
// of done is ignored. await returns nil, which the handler returns to say that it has parked the call.
func await[T any](
	r *request, timeout time.Duration, start func(done func(T, error)), answer func(T, error) kmsg.Response,
) kmsg.Response {
	start(park(r, r.call.Received.Add(max(timeout, 0)), answer).called)
	return nil
}

// park parks the call until awaited.called delivers a result, the deadline passes or the connection ends. The zero
// time means no deadline.
func park[T any](r *request, deadline time.Time, answer func(T, error) kmsg.Response) *awaited[T] {
	p := &awaited[T]{answer: answer}
	p.start(r, deadline)
	return p
}

// parkRaw is park for a response that is not a kmsg type. write encodes it.
func parkRaw[T any](r *request, deadline time.Time, write func(*server.Call, T, error)) *awaited[T] {
	p := &awaited[T]{write: write}
	p.start(r, deadline)
	return p
}

func (p *awaited[T]) start(r *request, deadline time.Time) {
	p.r = r
	r.call.Park(p)
	r.Purgatory.Start(&p.waiter, r.call, deadline)
	p.waiter.Offset(&p.list, 1) // the list is private, and called advances it to 1
	p.waiter.Arm(0)
}

type awaited[T any] struct {
	r      *request
	answer func(T, error) kmsg.Response
	write  func(*server.Call, T, error) // instead of answer
	waiter purgatory.Waiter
	list   purgatory.List

	claimed atomic.Bool // by the callback that counts, which then writes value and err
	known   atomic.Bool // they are written; set before list is advanced
	value   T
	err     error
}

func (p *awaited[T]) called(v T, err error) {
	if p.claimed.Swap(true) {
		return
	}
	p.value, p.err = v, err
	p.known.Store(true)
	p.list.Advance(1, 0)
}

// calledWith is called for those who know no error besides the answer's own.
func (p *awaited[T]) calledWith(v T) { p.called(v, nil) }

func (p *awaited[T]) Finish(c *server.Call) {
	p.waiter.Finish()
	var value T
	err := error(kerr.RequestTimedOut)
	if p.known.Load() {
		value, err = p.value, p.err
	}
	if p.write != nil {
		p.write(c, value, err)
	} else {
		p.r.respond(p.answer(value, err))
	}
	p.r, p.answer, p.write = nil, nil, nil // whoever has not called back yet holds p, and must not hold the connection and its buffers
}

// submit gives req to the controller and parks until it is decided. Resp is req's response.
func submit[Resp kmsg.Response](r *request, timeoutMs int32, req kmsg.Request, answer func(Resp, error) kmsg.Response) kmsg.Response {
	return await(r, time.Duration(timeoutMs)*time.Millisecond,
		func(done func(kmsg.Response, error)) { r.submitWithStore(req, done) },
		func(resp kmsg.Response, err error) kmsg.Response {
			var typed Resp
			if err == nil {
				typed = resp.(Resp)
			}
			return answer(typed, err)
		})
}
