package node

import (
	"log/slog"
	"strings"
	"testing"

	"ottla/controller/quorum"
)

func TestAStoppingNodeRaisesNoAlarmAboutOtherNodes(t *testing.T) {
	var logged strings.Builder
	n := &Node{}
	n.Logger, n.failure = slog.New(slog.NewTextHandler(&logged, nil)), newFailure()
	contact := quorum.ContactReporter{Logger: n.clusterLogger().With("node", 1), Metrics: quorum.NewMetrics(nil)}
	contact.Present()
	contact.Absent()
	contact.Present()
	if !strings.Contains(logged.String(), "level=ERROR") {
		t.Errorf("a running node logs %q", &logged)
	}
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	logged.Reset()
	contact.Absent()
	contact.Logger.Error("the disk is full")
	if got := logged.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "the disk is full") {
		t.Errorf("a stopping node logs %q", got)
	}
}
