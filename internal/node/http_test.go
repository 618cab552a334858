package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"ottla/internal/httpserver"
	"ottla/log/vfs"
)

func TestReadinessNamesNoFileWhereOtherRoutesNeedALogin(t *testing.T) {
	h := &httpServer{mux: http.NewServeMux(), routes: &httpserver.Guard{}, hosts: new(httpserver.Hosts)}
	stalled := func() obstacle { return servingObstacle("", "fsync of salaries-0/0.log has taken 7s", nil) }
	h.obstacle.Store(&stalled)
	h.ready.Store(true)
	w := httptest.NewRecorder()
	h.answerReady(w, httptest.NewRequest(http.MethodGet, "http://localhost/readyz", nil))
	if got := w.Body.String(); w.Code != http.StatusServiceUnavailable || got != "not ready: the disk is stalled\n" {
		t.Errorf("%d %q", w.Code, got)
	}
}

func TestReadinessSaysThatTheNodeLooksForItsCluster(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0") // a port for HTTP that is known beforehand
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	l.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var got []byte
	probe := sync.OnceFunc(func() {
		defer cancel()
		resp, err := http.Get("http://" + address + "/readyz")
		if err == nil {
			defer resp.Body.Close()
			got, err = io.ReadAll(resp.Body)
		}
		if err != nil {
			t.Error(err)
		}
	})
	_, err = Start(ctx, Config{
		Data: "/data", FS: vfs.NewMem(), Listen: "127.0.0.1:0", HTTP: address, Join: []string{"127.0.0.1:1"},
		Secret: strings.Repeat("secret", 8), Logger: slog.New(slog.DiscardHandler),
		DialFunc: func(context.Context, string, string) (net.Conn, error) {
			probe()
			return nil, errors.New("the seed is down")
		},
	})
	if !errors.Is(err, context.Canceled) || string(got) != "not ready: "+joiningReason+"\n" {
		t.Errorf("/readyz said %q, and the start ended with %v", got, err)
	}
}
