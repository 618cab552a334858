package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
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

func TestEveryJSONRowOfAGroupHasATopic(t *testing.T) {
	workers := kadm.DescribedGroupLag{Group: "workers", ProtocolType: "connect",
		Members: []kadm.DescribedGroupMember{{MemberID: "worker-1"}}}
	for format, listed := range map[string]bool{"table": true, "json": false} {
		var stdout, stderr strings.Builder
		c := &cobra.Command{}
		c.SetOut(&stdout)
		c.SetErr(&stderr)
		lags := []kadm.DescribedGroupLag{workers, *lagOf(kadm.GroupMemberLag{Lag: 77})}
		if err := printLag(c, output{format}, lagTable(lags, nil)); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(stdout.String(), "worker-1") != listed || !strings.Contains(stdout.String(), "77") ||
			strings.Contains(stderr.String(), "--members") == listed {
			t.Errorf("as %s: %s%s", format, &stdout, &stderr)
		}
	}
}
