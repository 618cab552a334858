//go:build linux && !portable

package server

import (
	"strings"
	"testing"
)

func TestTLSConnectionsAreAnsweredInTheLobby(t *testing.T) {
	p := &patient{key: keyEcho}
	p.on.Store(true)
	o := Options{Dispatcher: dispatcherFunc(echo), Patience: p, PatientPause: 1}
	f := encrypted(startTCPListener(t, o, tlsListener()))
	c, other := f.dial(), f.dial()
	defer other.Close()
	for range entering {
		roundTrip(t, c, keyEcho, "ping")
	}
	if n := f.inLobby(); n != 1 {
		t.Fatalf("%d connections are in the lobby", n)
	}
	p.on.Store(false)
	// One record with more than the lobby reads: no socket event announces the rest.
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
	for f.inLobby() > 0 {
		roundTrip(t, other, keyBig, "until the hang-up is noticed")
	}
}
