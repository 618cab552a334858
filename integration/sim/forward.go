package sim

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// forwarded is a request that a broker has the leader of the quorum decide. As in the product it is sent again when a connection ends or another node leads, so it may be decided twice.
type forwarded struct {
	s    *simulation
	from *node
	in   int // which start of it
	req  kmsg.Request
	done func(kmsg.Response, error)
	ends time.Duration
	over bool
}

const (
	forwardFor   = 5 * time.Second
	forwardAgain = 50 * time.Millisecond
)

// forward asks until there is an answer; done hears it once, unless the asking process has ended.
func (s *simulation) forward(from *node, req kmsg.Request, done func(kmsg.Response, error)) {
	f := &forwarded{s: s, from: from, in: from.starts, req: req, done: done, ends: s.now + forwardFor}
	f.ask()
}

func (f *forwarded) ask() {
	s := f.s
	switch {
	case f.over || !f.from.up || f.from.starts != f.in:
		return
	case s.now > f.ends:
		f.finish(nil, kerr.RequestTimedOut)
		return
	}
	leader := s.client.leader()
	if leader == nil {
		s.after(forwardAgain, f.ask)
		return
	}
	s.net.request(f.from, leader, func() { f.decide(leader) })
	s.after(time.Second, f.ask) // the connection has ended, unless there was an answer
}

func (f *forwarded) decide(leader *node) {
	if !leader.up || leader.busy(func() { f.decide(leader) }) {
		return
	}
	c := leader.controller
	leader.protect(func() {
		c.work(func() {
			c.machine.Submit(protocol.Itself, f.req, func(resp kmsg.Response, err error) {
				f.s.net.carry(leader, f.from, func() {
					if err == nil {
						f.finish(resp, nil)
					} else if !f.over {
						f.s.after(forwardAgain, f.ask)
					}
				})
			})
		})
	})
}

func (f *forwarded) finish(resp kmsg.Response, err error) {
	if f.over || !f.from.up || f.from.starts != f.in {
		return
	}
	f.over = true
	f.from.protect(func() { f.done(resp, err) })
}
