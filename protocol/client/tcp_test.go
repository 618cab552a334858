package client

import (
	"context"
	"net"
	"testing"
	"time"

	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

// Over real sockets: calls, and the end of a process as the kernel tells it.
func TestOverTCP(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &node{t: t, secret: secretOf(t, "correct horse battery"), is: peer.Identity{Node: protocol.Node{ID: 1}}}
	n.server = server.New(server.Options{Dispatcher: n, MaxFrame: func(int16) int { return 8 << 20 }})
	served := make(chan error, 1)
	go func() { served <- n.server.Serve(context.Background(), l, "NODES") }()
	o := Options{Dial: new(net.Dialer).DialContext, Secret: n.secret, Self: func() peer.Identity { return peer.Identity{} }}
	c, err := Dial(t.Context(), o, Target{1, l.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{0, 1, 100_000, 3 << 20} {
		if reply, err := c.Call(t.Context(), peer.KeyForward, 0, make([]byte, size)); err != nil || len(reply) != size {
			t.Errorf("%d bytes back, %v", len(reply), err)
		}
	}
	if Refused(t.Context(), o.Dial, l.Addr().String(), 3) {
		t.Error("refused by a process that lives")
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := n.server.Shutdown(ctx); err != nil {
		t.Error(err)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
	<-c.Done()
	if !Reset(c.Err()) {
		t.Errorf("ended with %v", c.Err())
	}
	c.Close()
	if !Refused(t.Context(), o.Dial, l.Addr().String(), 3) {
		t.Error("a process that is gone does not refuse")
	}
}

func TestACallerWritesToAnEncryptedStreamOnlyWhenAllItsFramesAreAnswered(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	socket, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	stream := struct{ net.Conn }{socket}
	c := &Conn{o: Options{}.withDefaults(), socket: socket, nc: stream, pending: map[int32]*call{}}
	isQueued := func(bytes int) bool {
		c.Go(context.Background(), peer.KeyForward, 0, make([]byte, bytes), func([]byte, error) {})
		_, size := c.take()
		c.wrote(size)
		return size > 0
	}
	for i, step := range []struct {
		answered int32
		bytes    int
		queued   bool
	}{{0, 1, true}, {1, 1, false}, {0, 1, true}, {2, 1, true}, {4, maxWriteNow, true}, {5, 1, false}} {
		if step.answered > 0 {
			if err := c.reply(step.answered, nil); err != nil {
				t.Fatal(err)
			}
		}
		if got := isQueued(step.bytes); got != step.queued {
			t.Errorf("call %d was queued: %t", i+1, got)
		}
	}
}
