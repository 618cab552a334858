//go:build linux && !portable

package server

import (
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// The socket announces the last bytes and the hang-up with one event, so one read must find both.
func TestHangUpInsideATLSRecordIsNoticedAtOnce(t *testing.T) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	var ends [2]net.Conn
	for i, fd := range fds {
		file := os.NewFile(uintptr(fd), "socket")
		defer file.Close()
		if ends[i], err = net.FileConn(file); err != nil {
			t.Fatal(err)
		}
		defer ends[i].Close()
	}
	stream, shaken := newTLSStream(ends[0], tlsListener().TLS), make(chan error, 1)
	go func() { shaken <- stream.conn.Handshake() }()
	_, seal := dialCorked(t, ends[1])
	if err := <-shaken; err != nil {
		t.Fatal(err)
	}
	record := seal(request(keyEcho, 1, "cut off"))
	send(t, ends[1], record[:len(record)-1])
	if err := unix.Shutdown(fds[1], unix.SHUT_WR); err != nil {
		t.Fatal(err)
	}
	if n, err := stream.read(fds[0], make([]byte, smallBuffer)); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("read %d bytes and %v, want EOF", n, err)
	}
}

func TestTLSConnectionsAreAnsweredInThePoller(t *testing.T) {
	p := &keyBatching{key: keyEcho}
	p.on.Store(true)
	o := Options{Dispatcher: dispatcherFunc(echo), ReadBatching: p, BatchablePause: 1}
	f := encrypted(startTCPListener(t, o, tlsListener()))
	c, other := f.dial(), f.dial()
	defer other.Close()
	for range entering {
		roundTrip(t, c, keyEcho, "ping")
	}
	if n := f.inPoller(); n != 1 {
		t.Fatalf("%d connections are in the poller", n)
	}
	p.on.Store(false)
	// One record with more than the poller reads: no socket event announces the rest.
	var frames []byte
	for i := range int32(12) {
		frames = append(frames, request(keyEcho, i, strings.Repeat("x", 1010))...)
	}
	send(t, c, frames)
	for i := range int32(12) {
		wantReply(t, c, i, strings.Repeat("x", 1010))
	}
	roundTrip(t, c, keyBig, strings.Repeat("x", 1<<20))
	send(t, c, request(keyEcho, 1, "and gone"))
	c.Close()
	for f.inPoller() > 0 {
		roundTrip(t, other, keyBig, "until the hang-up is noticed")
	}
}
