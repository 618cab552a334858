package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin"
)

func TestExplainDoesNotTakeAnUnknownLagForZero(t *testing.T) {
	offline := kadm.GroupMemberLag{Lag: -1, Err: kerr.LeaderNotAvailable}
	for _, known := range []int64{0, 7} {
		s := admin.NewGroupReport(lagOf(kadm.GroupMemberLag{Lag: known}, offline, offline), nil, noon)
		words := formatGroup(s, noon)
		if s.Lag != known || !strings.Contains(words, "unknown in 2 partitions") ||
			strings.Contains(words, "has no lag") {
			t.Errorf("with a known lag of %d: %s", known, words)
		}
	}
}
