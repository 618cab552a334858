//go:build linux && !portable

package server

import (
	"errors"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// keyBatching batches calls of one kind; it can be switched off.
type keyBatching struct {
	key int16
	on  atomic.Bool
}

func (p *keyBatching) Batchable(key int16) bool { return key == p.key }
func (p *keyBatching) BatchingActive() bool     { return p.on.Load() }
func (p *keyBatching) BatchDispatched()         {}

// inPoller tells how many connections wait in the poller.
func (s *Server) inPoller() int {
	s.poller.mu.Lock()
	defer s.poller.mu.Unlock()
	return len(s.poller.sockets)
}

func startBatching(t *testing.T, dispatch func(*Call)) (*fixture, *keyBatching) {
	p := &keyBatching{key: keyEcho}
	p.on.Store(true)
	return startTCP(t, Options{Dispatcher: dispatcherFunc(dispatch), ReadBatching: p, BatchablePause: 1}), p
}

// roundTrip sends a request and reads its reply, which is an echo.
func roundTrip(t *testing.T, c net.Conn, key int16, body string) {
	t.Helper()
	send(t, c, request(key, 1, body))
	wantReply(t, c, 1, body)
}

// After batchableRun replies a connection enters the poller before it reads again: so one more tells that it has.
const entering = batchableRun + 1

func TestBatchableConnectionsAreAnsweredInThePoller(t *testing.T) {
	f, p := startBatching(t, echo)
	clients := []net.Conn{f.dial(), f.dial(), f.dial()}
	for round := range entering {
		for _, c := range clients {
			roundTrip(t, c, keyEcho, "ping")
		}
		if n := f.inPoller(); round < batchableRun-1 && n > 0 {
			t.Fatalf("%d connections are in the poller after %d calls", n, round+1)
		}
	}
	if n := f.inPoller(); n != len(clients) {
		t.Fatalf("%d connections are in the poller", n)
	}
	p.on.Store(false)
	for i := range int32(200) {
		send(t, clients[0], request(keyEcho, i, "pong"))
	}
	for i := range int32(200) {
		wantReply(t, clients[0], i, "pong")
	}
	roundTrip(t, clients[1], keyBig, strings.Repeat("x", 1<<20))
	clients[0].Close()
	for f.inPoller() == len(clients) {
		roundTrip(t, clients[1], keyEcho, "until the first has gone")
	}
}

func TestOthersStayOutOfThePoller(t *testing.T) {
	f, _ := startBatching(t, echo)
	c := f.dial()
	for range 2 * entering {
		roundTrip(t, c, keyEcho, "ping")
		roundTrip(t, c, keyBig, "something else")
	}
	if n := f.inPoller(); n != 0 {
		t.Fatalf("%d connections are in the poller", n)
	}
}

func TestWhoMayWaitForUsStaysOutOfThePoller(t *testing.T) {
	p := &keyBatching{key: keyEcho}
	p.on.Store(true)
	f := startTCP(t, Options{Dispatcher: dispatcherFunc(echo), ReadBatching: p, BatchablePause: time.Hour})
	c := f.dial()
	for range 2 * entering {
		roundTrip(t, c, keyEcho, "the next one at once")
	}
	if n := f.inPoller(); n != 0 {
		t.Fatalf("%d connections are in the poller", n)
	}
}

func TestMoreGathersWhileMoreComes(t *testing.T) {
	for _, c := range []struct {
		n    int
		want time.Duration
	}{{0, gatherLeast}, {50, gatherLeast}, {300, 30 * time.Millisecond}, {100_000, gatherMost}} {
		if got := gatherTime(c.n, 100*time.Millisecond); got != c.want {
			t.Errorf("%v after %d in 100 ms, want %v", got, c.n, c.want)
		}
	}
}

// What the poller cannot dispatch by itself is the reader's: the rest of a frame, several of them, another kind.
func TestThePollerLeavesOthersToTheReader(t *testing.T) {
	f, _ := startBatching(t, echo)
	c := f.dial()
	for range entering {
		roundTrip(t, c, keyEcho, "ping")
	}
	whole := request(keyEcho, 1, "in two parts")
	for cut := 1; cut < len(whole); cut++ {
		send(t, c, whole[:cut])
		roundTrip(t, f.dial(), keyEcho, "meanwhile")
		send(t, c, whole[cut:])
		wantReply(t, c, 1, "in two parts")
		roundTrip(t, c, keyEcho, "whole")
	}
	send(t, c, append(request(keyEcho, 1, "first"), request(keyBig, 2, "second")...))
	wantReply(t, c, 1, "first")
	wantReply(t, c, 2, "second")
	roundTrip(t, c, keyBig, "another kind")
}

func TestACallThatClosesEndsItsConnectionInThePoller(t *testing.T) {
	f, _ := startBatching(t, func(c *Call) {
		switch string(c.Body) {
		case "too late":
			t.Error("a call after the last one")
		case "last":
			c.Reply.SetBuf(append(c.Reply.Buf(), "bye"...))
			c.DoneThenClose(errors.New("enough"))
			return
		}
		echo(c)
	})
	c := f.dial()
	for range entering {
		roundTrip(t, c, keyEcho, "ping")
	}
	send(t, c, request(keyEcho, 1, "last"))
	_, _ = c.Write(request(keyEcho, 2, "too late")) // it may be closed
	wantReply(t, c, 1, "bye")
	wantClosed(t, c)
}

// The replies of a connection that takes none must not keep back those of others, which the same goroutine writes.
func TestAPeerThatTakesNothingHoldsUpNoOther(t *testing.T) {
	large := strings.Repeat("x", 16<<20)
	f, _ := startBatching(t, func(c *Call) {
		body := string(c.Body)
		c.Park(finisherFunc(func(c *Call) {
			if body == "large" {
				body = large
			}
			c.Reply.SetBuf(append(c.Reply.Buf(), body...))
		}))
		go c.Wake()
	})
	deaf, other := f.dial(), f.dial()
	defer deaf.Close()
	for range entering {
		roundTrip(t, deaf, keyEcho, "ping")
		roundTrip(t, other, keyEcho, "ping")
	}
	send(t, deaf, request(keyEcho, 1, "large"))
	for range 50 {
		roundTrip(t, other, keyEcho, "pong")
	}
	wantReply(t, deaf, 1, large)
}

// The second stage answers from another goroutine, with more than the socket holds.
func TestLargeRepliesLeaveThePoller(t *testing.T) {
	large := strings.Repeat("x", 4<<20)
	f, _ := startBatching(t, func(c *Call) {
		c.Park(finisherFunc(func(c *Call) { c.Reply.SetBuf(append(c.Reply.Buf(), large...)) }))
		go c.Wake()
	})
	c := f.dial()
	defer c.Close()
	for i := int32(0); f.inPoller() == 0 || i < 2*entering; i++ {
		send(t, c, request(keyEcho, i, "ping"))
		wantReply(t, c, i, large)
	}
}

func TestShutdownEndsThePoller(t *testing.T) {
	f, _ := startBatching(t, echo)
	c := f.dial()
	for range entering {
		roundTrip(t, c, keyEcho, "ping")
	}
	f.shutdown()
	wantClosed(t, c)
	if n := f.inPoller(); n != 0 {
		t.Fatalf("%d connections are in the poller", n)
	}
}

// A connection that somebody writes to when it comes to the poller stays where it is, and comes again.
func TestWhoLeavesThePollerMayComeBack(t *testing.T) {
	l := &batchPoller{batching: noBatching{}}
	defer l.close()
	nc, _ := tcpPair(t)
	raw := rawOf(t, nc)
	for range 3 {
		s, err := l.adopt(raw)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// tcpPair is an accepted connection and its peer.
func tcpPair(t *testing.T) (nc *net.TCPConn, peer net.Conn) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if peer, err = net.Dial("tcp", ln.Addr().String()); err != nil {
		t.Fatal(err)
	}
	accepted, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = accepted.Close()
		_ = peer.Close()
	})
	return accepted.(*net.TCPConn), peer
}

func rawOf(t *testing.T, nc *net.TCPConn) syscall.RawConn {
	raw, err := nc.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// socketPair is a socket in a poller of its own, and its peer.
func socketPair(t *testing.T) (*polledSocket, net.Conn) {
	l := &batchPoller{batching: noBatching{}}
	nc, peer := tcpPair(t)
	s, err := l.adopt(rawOf(t, nc))
	if err != nil {
		t.Fatal(err)
	}
	if err := nc.Close(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = s.Close()
		l.close()
	})
	return s, peer
}

func never(uintptr) bool { return false }

func TestADeadlineEndsTheWaitInThePoller(t *testing.T) {
	s, _ := socketPair(t)
	for range 2 { // set before the wait, and during it
		if err := s.SetReadDeadline(time.Now().Add(time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		if err := s.Read(never); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		}
	}
	s.drained = true
	ended := make(chan error)
	if err := s.SetReadDeadline(time.Time{}); err != nil {
		t.Fatal(err)
	}
	go func() { ended <- s.Read(never) }()
	if err := s.SetReadDeadline(time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal(err)
	}
}

func TestCloseEndsTheWaitInThePoller(t *testing.T) {
	s, _ := socketPair(t)
	ended := make(chan error)
	go func() { ended <- s.Read(never) }()
	go func() { ended <- s.Write(never) }()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := <-ended; !errors.Is(err, net.ErrClosed) {
			t.Fatal(err)
		}
	}
	if err := s.Control(func(uintptr) { t.Error("the descriptor is closed") }); !errors.Is(err, net.ErrClosed) {
		t.Fatal(err)
	}
}

func TestThePeersEndWakesADrainedSocket(t *testing.T) {
	s, peer := socketPair(t)
	s.drained = true
	ended := make(chan error)
	go func() { ended <- s.Read(func(uintptr) bool { return true }) }()
	if err := peer.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
}
