package server

import (
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/protocol/wire"
)

// loggingIn echoes. The body "login" logs in, and "raw" switches raw frames on until then.
func loggingIn(c *Call) {
	switch string(c.Body) {
	case "raw":
		c.Conn.SetRawFrames(true)
	case "login":
		c.Conn.SetRawFrames(false)
		c.Conn.SetLoggedIn()
	}
	echo(c)
}

func startLogin(t *testing.T) *fixture {
	return startMemListener(t, Options{Dispatcher: dispatcherFunc(loggingIn)}, ListenerOptions{LoginRequired: true})
}

func TestFramesAreSmallAndTimeIsShortBeforeLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startLogin(t)
		defer f.shutdown()
		body := strings.Repeat("x", wire.MaxUnauthenticatedFrame)
		large, busy, good := f.dial(), f.dial(), f.dial()
		send(t, large, request(keyBig, 1, body)[:peekSize])
		wantClosed(t, large)

		send(t, good, append(request(keyEcho, 1, "login"), request(keyBig, 2, body)...))
		wantReply(t, good, 1, "login")
		wantReply(t, good, 2, body)

		time.Sleep(f.o.LoginTimeout - time.Second)
		send(t, busy, request(keyEcho, 1, "requests do not extend the deadline"))
		wantReply(t, busy, 1, "requests do not extend the deadline")
		time.Sleep(2 * time.Second)
		if n := f.open(); n != 1 {
			t.Errorf("%d connections are open", n)
		}
		send(t, good, request(keyEcho, 3, "still here"))
		wantReply(t, good, 3, "still here")
	})
}

func TestRawFramesHaveNoHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startLogin(t)
		defer f.shutdown()
		c := f.dial()
		send(t, c, request(keyEcho, 1, "raw"))
		wantReply(t, c, 1, "raw")
		for _, token := range []string{"", "\x01", strings.Repeat("x", 10_000), "login"} {
			frame := append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...)
			send(t, c, frame)
			got := make([]byte, len(frame))
			if _, err := io.ReadFull(c, got); err != nil || string(got) != string(frame) {
				t.Fatalf("got %.20q, %v for %.20q", got, err, token)
			}
		}
		send(t, c, request(keyEcho, 2, "raw"))
		wantReply(t, c, 2, "raw")
		send(t, c, binary.BigEndian.AppendUint32(nil, wire.MaxUnauthenticatedFrame+1))
		wantClosed(t, c)
	})
}

func TestAListenerHasItsOwnConnectionLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startMem(t, Options{Dispatcher: dispatcherFunc(echo)})
		defer f.shutdown()
		f.SetLimits(Limits{Connections: 10, PerIP: 10, PerListener: map[string]int{"TEST": 1, "OTHER": 0}})
		for range 2 { // the slot comes back
			c := f.dial()
			send(t, c, request(keyEcho, 1, "hello"))
			wantReply(t, c, 1, "hello")
			wantClosed(t, f.dial())
			c.Close()
			synctest.Wait()
		}
	})
}
