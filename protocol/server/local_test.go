package server

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"testing"
)

func TestAbortWithoutACauseEndsTheReader(t *testing.T) {
	c := newConn(New(Options{}), &net.TCPConn{}, "TEST")
	c.Abort(nil)
	if _, err := c.reader.newCall(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v", err)
	}
}

func TestALocalClientThatHangsUpIsNotLogged(t *testing.T) {
	var logged bytes.Buffer
	near, far := net.Pipe()
	c := newConn(New(Options{Logger: slog.New(slog.NewTextHandler(&logged, nil))}), far, "LOCAL")
	_ = near.Close()
	_, err := far.Write([]byte("a response"))
	c.Abort(err)
	if c.logEnd(); err == nil || logged.Len() > 0 {
		t.Errorf("error %v, log %q", err, &logged)
	}
}
