package handlers

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/server"
	"ottla/protocol/wire"
)

func dispatchSeeds() (seeds []kmsg.Request) {
	for _, r := range append(table(), refusedTable()...) {
		for v := r.min; v <= r.max; v++ {
			req := populated(r.key, v)
			req.SetVersion(v)
			seeds = append(seeds, req)
		}
	}
	return seeds
}

// Kafka 3.9 has each of its keys from version 0 on. Only the keys of share groups, from 76 on, may begin later.
func TestFuzzSeedsHaveEveryOldVersion(t *testing.T) {
	seeded := map[[2]int16]bool{}
	for _, req := range dispatchSeeds() {
		_, err := wire.Check(req.Key(), req.GetVersion(), req.AppendTo(nil))
		seeded[[2]int16{req.Key(), req.GetVersion()}] = err == nil
	}
	for _, r := range table() {
		for v := range r.max + 1 {
			if r.key < kmsg.ShareGroupHeartbeat.Int16() && !seeded[[2]int16{r.key, v}] {
				t.Errorf("%s v%d has no well-formed seed", kmsg.NameForKey(r.key), v)
			}
		}
	}
}

// FuzzDispatch sends every key and version with arbitrary bytes. Nothing panics, every call is answered in one way, and a body that does not follow the schema changes nothing.
func FuzzDispatch(f *testing.F) {
	for _, req := range dispatchSeeds() {
		f.Add(req.Key(), req.GetVersion(), req.AppendTo(nil))
	}
	f.Add(int16(18), int16(99), []byte{})
	f.Fuzz(func(t *testing.T, key, version int16, body []byte) {
		b := newBroker(t)
		_, malformed := wire.Check(key, version, body)
		c := &server.Call{Key: key, Version: version, Body: body, Conn: &server.Conn{}, Received: time.Now()}
		b.Dispatch(c)
		if malformed != nil && (b.p0.state().appends != 0 || b.p1.state().appends != 0 || b.p0.state().deleted != 0 || len(b.controller.requests()) != 0 || len(b.groups.requests()) != 0) {
			t.Errorf("key %d version %d: %v, but something was done", key, version, malformed)
		}
		if parked, ok := c.Scratch.(server.Finisher); ok { // as the server does for a connection that has gone
			parked.Finish(c)
		}
		c.Reply.Reset()
	})
}
