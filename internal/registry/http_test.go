package registry

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"ottla/protocol"
	"ottla/protocol/audit"
)

func TestASchemaMayBeUTF16ButNotLatin1(t *testing.T) {
	r := (&remote{body: "{}"}).open(t)
	for body, want := range map[string]int{
		"\xff\xfe{\x00}\x00":           http.StatusOK,
		`{"schema":"Z` + "\xfcrich\"}": http.StatusBadRequest,
	} {
		w, req := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/subjects/s/versions", strings.NewReader(body))
		r.serveUser(w, req, "", audit.Client{Principal: protocol.Principal{Type: "User", Name: "s"}})
		if w.Code != want || want != http.StatusOK && !strings.Contains(w.Body.String(), "not valid UTF-8") {
			t.Errorf("%q: %d %s", body, w.Code, w.Body)
		}
	}
}
