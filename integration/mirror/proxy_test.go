//go:build mirror

package mirror

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

const proxyDelay = 200 * time.Millisecond

// startProxy returns an address that leads to backend. While slow is set, responses are delayed.
func startProxy(t *testing.T, backend string, slow *atomic.Bool) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	need(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(client, backend, slow)
		}
	}()
	return listener.Addr().String()
}

// relay passes every error on by closing the other connection.
func relay(client net.Conn, backend string, slow *atomic.Bool) {
	defer client.Close()
	server, err := net.Dial("tcp", backend)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(slowWriter{client, slow}, server)
}

type slowWriter struct {
	to   io.Writer
	slow *atomic.Bool
}

func (w slowWriter) Write(b []byte) (int, error) {
	if w.slow.Load() {
		time.Sleep(proxyDelay)
	}
	return w.to.Write(b)
}
