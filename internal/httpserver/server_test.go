package httpserver

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// pipeListener accepts one connection.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (l pipeListener) Close() error   { close(l); return nil }
func (l pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func TestTheServerClosesTheConnectionOfAClientThatIsSlowOrSendsTooMuch(t *testing.T) {
	const get = "GET / HTTP/1.1\r\nHost: node\r\n"
	for name, c := range map[string]struct {
		request string
		reads   bool
		status  string
	}{
		"large header":      {get + "X: " + strings.Repeat("x", 2*maxHeaderBytes) + "\r\n\r\n", true, "HTTP/1.1 431"},
		"unfinished header": {get, true, ""},
		"unfinished body":   {get + "Content-Length: 10\r\n\r\n", true, ""},
		"idle":              {get + "\r\n", true, "HTTP/1.1 200"},
		"unread response":   {get + "\r\n", false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, accepted := net.Pipe()
				defer client.Close()
				handler := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
				l, server := make(pipeListener, 1), New(handler, func() int { return 1 })
				l <- accepted
				go Run(t.Context(), server, l)
				go io.WriteString(client, c.request)
				if !c.reads {
					time.Sleep(writeTimeout + time.Second)
				}
				if err := client.SetReadDeadline(time.Now().Add(idleTimeout + time.Second)); err != nil && c.reads {
					t.Fatal(err)
				}
				got, err := io.ReadAll(client)
				if err != nil || !strings.HasPrefix(string(got), c.status) || !c.reads && len(got) > 0 {
					t.Fatalf("got %q and error %v, want %q and a closed connection", got, err, c.status)
				}
			})
		})
	}
}
