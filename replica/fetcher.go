package replica

import (
	"context"
	"errors"
	"time"

	"ottla/protocol/client"
	"ottla/protocol/peer"
)

const (
	// responseTimeout is how long after maxWait a leader's response may come.
	responseTimeout = 5 * time.Second
	// linger is how long an empty request waits for a running flush, whose acknowledgement it can then carry. The records
	// that it could fetch meanwhile would mostly wait for the same disk.
	linger = 2 * time.Millisecond
)

var (
	errCannotReplicate = errors.New("the leader supports no replication protocol version that this node supports")
	errNothingToFollow = errors.New("no partitions are left to fetch from this leader")
	errSilent          = errors.New("the leader is not responding")
)

// serve fetches over a connection for as long as that lasts.
func (l *leaderLink) serve(ctx context.Context, c *client.Conn) {
	version, ok := c.Version(peer.KeyReplicate)
	if !ok {
		c.End(errCannotReplicate)
		return
	}
	l.connected.Store(true)
	defer l.connected.Store(false)
	defer l.buffers.releaseAll()
	replies := make(chan reply, maxInFlightRequests)
	done := func(body []byte, err error) { replies <- reply{body, err} }
	requestCtx := context.WithoutCancel(ctx) // requests end with the connection
	send := func(body []byte) { c.Go(requestCtx, peer.KeyReplicate, version, body, done) }
	f := fetcher{session: l.session(version), replies: replies, send: send}
	f.session.truncations.isLive = true
	if err := f.run(ctx); err != nil {
		c.End(err)
	}
}

// fetcher gives a Session its connection and its timers.
type fetcher struct {
	session *Session
	send    func(body []byte)
	replies <-chan reply // one for each request, also when the connection has ended

	inFlight int
	// waitsSince is when the last response was applied, or a request was sent with no other in flight.
	waitsSince time.Time
}

type reply struct {
	body []byte
	err  error
}

// run fetches until ctx ends, or returns why the connection must end.
func (f *fetcher) run(ctx context.Context) error {
	l := f.session.link
	timer := time.NewTimer(0)
	defer timer.Stop()
	for l.partitions.Load() > 0 {
		f.sendRequests()
		now, deadline := time.Now(), f.waitsSince.Add(maxWait+responseTimeout)
		if f.inFlight == 0 {
			deadline = f.waitsSince.Add(linger)
		} else if !now.Before(deadline) && len(f.replies) == 0 {
			return errSilent
		}
		timer.Reset(earliest(deadline, l.resumeDue(now)).Sub(now)) // after the requests, which may have paused followers
		select {
		case r := <-f.replies:
			if err := f.apply(r); err != nil {
				return err
			}
		case <-l.wake:
		case <-timer.C:
		case <-ctx.Done():
			return nil
		}
	}
	return errNothingToFollow
}

// sendRequests sends what is queued, and keeps a request at the leader, except for linger.
func (f *fetcher) sendRequests() {
	for ; f.inFlight < maxInFlightRequests; f.inFlight++ {
		isFirst := f.inFlight == 0
		body := f.session.NextRequest(isFirst && (!f.session.isFlushing() || time.Since(f.waitsSince) >= linger))
		if body == nil {
			return
		}
		if isFirst {
			f.waitsSince = time.Now()
		}
		f.send(body)
	}
}

func (f *fetcher) apply(r reply) error {
	f.inFlight--
	if r.err != nil {
		return r.err
	}
	l := f.session.link
	l.silence.end()
	err := f.session.ApplyResponse(r.body)
	l.manager.o.Store.RunFlush()
	f.waitsSince = time.Now()
	l.buffers.put(r.body, f.waitsSince)
	l.silence.begin(f.waitsSince)
	return err
}
