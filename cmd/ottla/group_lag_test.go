package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin/groupadmin"
)

func TestExplainDoesNotTakeAnUnknownLagForZero(t *testing.T) {
	offline := kadm.GroupMemberLag{Lag: -1, Err: kerr.LeaderNotAvailable}
	for _, known := range []int64{0, 7} {
		s := groupadmin.NewGroupReport(lagOf(kadm.GroupMemberLag{Lag: known}, offline, offline), nil, noon)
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

func TestLagAndStateSayWhatTheyMean(t *testing.T) {
	t.Parallel()
	n := startFailingNode(t)
	defer n.stop(t)
	b := broker{address: n.Addr().String()}
	b.says(t, "a\nb\n", "produce t")
	b.says(t, "", "group reset-offsets g --topic t --to start")
	b.says(t, "", "topic alter t --partitions 2")
	b.says(t, "c\nd\ne\n", "produce t -p 1")
	b.says(t, "", "group reset-offsets g --offsets t:1=none") // the group was at the start of the added partition
	b.says(t, "", "group describe g", "The lag of 5 includes 3 in partitions without a committed offset", "count 2")
	b.says(t, "", "queue create t")
	b.says(t, "", "queue list", "t Empty", "Records may be waiting")
}
