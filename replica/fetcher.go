package replica

import (
	"context"
	"errors"
	"time"

	"ottla/protocol/client"
	"ottla/protocol/peer"
)

const (
	// silence is how long a leader may be late with its answer.
	silence = 5 * time.Second
	// linger is how long a call with nothing to tell waits for a flush, after which it has: that saves a call and a reply. What it could fetch would mostly wait for the same disk.
	linger = 2 * time.Millisecond
)

var (
	errCannotReplicate = errors.New("the leader supports no replication protocol version that this node supports")
	errNothingToFollow = errors.New("no partitions are left to fetch from this leader")
	errSilent          = errors.New("the leader is not responding")
)

// use has a connection to the leader for as long as it lasts.
func (l *link) use(ctx context.Context, c *client.Conn) {
	version, speaks := c.Version(peer.KeyReplicate)
	if !speaks {
		c.End(errCannotReplicate)
		return
	}
	l.up.Store(true)
	defer l.up.Store(false)
	defer l.buffers.releaseAll()
	replies := make(chan reply, maxCalls)
	done := func(body []byte, err error) { replies <- reply{body, err} }
	calls := context.WithoutCancel(ctx) // they end with the connection
	f := fetcher{session: l.session(version), replies: replies, send: func(body []byte) { c.Go(calls, peer.KeyReplicate, version, body, done) }}
	f.session.truncations.isLive = true
	if err := f.run(ctx); err != nil {
		c.End(err)
	}
}

// fetcher gives a Session its connection and its clock.
type fetcher struct {
	session *Session
	send    func(body []byte) // makes a call
	replies <-chan reply      // one for each call, also when the connection has ended

	inFlight int
	heard    time.Time // when the leader's last reply was done with, or it was called with no other call in flight
}

type reply struct {
	body []byte
	err  error
}

// run fetches until ctx ends; an error is why the connection has to before.
func (f *fetcher) run(ctx context.Context) error {
	l := f.session.link
	timer := time.NewTimer(0)
	defer timer.Stop()
	for l.follows.Load() > 0 {
		f.call()
		now, next := time.Now(), f.heard.Add(maxWait+silence)
		if f.inFlight == 0 {
			next = f.heard.Add(linger)
		} else if !now.Before(next) && len(f.replies) == 0 {
			return errSilent
		}
		if at, any := l.ripen(now); any { // after the calls: some of them may have to wait
			next = minTime(next, at)
		}
		timer.Reset(next.Sub(now))
		select {
		case r := <-f.replies:
			if err := f.take(r); err != nil {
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

// call tells what there is to tell, and sees to it that a call is with the leader: see linger.
func (f *fetcher) call() {
	for ; f.inFlight < maxCalls; f.inFlight++ {
		first := f.inFlight == 0
		body := f.session.Call(first && (!f.session.flushing() || time.Since(f.heard) >= linger))
		if body == nil {
			return
		}
		if first {
			f.heard = time.Now()
		}
		f.send(body)
	}
}

func (f *fetcher) take(r reply) error {
	f.inFlight--
	if r.err != nil {
		return r.err
	}
	l := f.session.link
	l.silence.end()
	err := f.session.Take(r.body)
	l.manager.store.Settle()
	f.heard = time.Now()
	l.buffers.put(r.body, f.heard)
	l.silence.begin(f.heard)
	return err
}
