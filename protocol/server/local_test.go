package server

import (
	"bytes"
	"log/slog"
	"net"
	"testing"
)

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
