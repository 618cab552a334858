package node

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"ottla/internal/httpserver"
)

func TestReadinessNamesNoFileWhereOtherRoutesNeedALogin(t *testing.T) {
	h := &httpServer{mux: http.NewServeMux(), routes: &httpserver.Guard{}}
	stalled := func() string { return "the disk is stalled: fsync of salaries-0/0.log has taken 7s" }
	h.obstacle.Store(&stalled)
	h.ready.Store(true)
	w := httptest.NewRecorder()
	h.answerReady(w, httptest.NewRequest(http.MethodGet, "/readyz", nil))
	if got := w.Body.String(); w.Code != http.StatusServiceUnavailable || got != "not ready: the disk is stalled\n" {
		t.Errorf("%d %q", w.Code, got)
	}
}
