package groupadmin

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol/handlers"
)

// explainer knows one group.
type explainer struct{}

func (explainer) Explain(_ context.Context, group string) (handlers.GroupExplanation, error) {
	switch group {
	case "a/b&c":
		return handlers.GroupExplanation{Group: group, State: "Empty"}, nil
	case "elsewhere":
		return handlers.GroupExplanation{}, kerr.NotCoordinator
	}
	return handlers.GroupExplanation{}, kerr.GroupIDNotFound
}

func TestExplainGroupOverHTTP(t *testing.T) {
	s := httptest.NewServer(handlers.ExplainGroups(explainer{}))
	address := s.Listener.Addr().String()
	if e, err := ExplainGroupHTTP(t.Context(), address, "a/b&c"); err != nil || e.Group != "a/b&c" || e.State != "Empty" {
		t.Errorf("%+v, %v", e, err)
	}
	for group, want := range map[string]string{"elsewhere": "is not the coordinator of group elsewhere", "gone": "404"} {
		if _, err := ExplainGroupHTTP(t.Context(), address, group); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", group, err)
		}
	}
	s.Close()
	if _, err := ExplainGroupHTTP(t.Context(), address, "g"); err == nil || !strings.Contains(err.Error(), "no HTTP server answers at "+address) {
		t.Errorf("nobody there: %v", err)
	}
}
