package storageadmin

import (
	"errors"
	"strings"
	"testing"

	"ottla/internal/admin"
	"ottla/internal/storage/status"
)

func TestATrimIsNotOfferedForAHoldThatEndsByItself(t *testing.T) {
	const waits = "object not found; the partition goes on without it after 5 minutes"
	err := planHeld(status.Partition{Topic: "t", TieredEnd: 100, Error: waits}, true, admin.Position{Text: "100"}, trimSurvey{})
	if _, offered := errors.AsType[*TrimLoss](err); offered || !strings.Contains(err.Error(), waits) {
		t.Errorf("got %v, want a refusal with the leader's reason", err)
	}
}
