package node

import (
	"log/slog"
	"strings"
	"testing"

	"ottla/controller/quorum"
	"ottla/internal/base/task"
	"ottla/internal/feature"
)

func TestAStoppingNodeRaisesNoAlarmAboutOtherNodes(t *testing.T) {
	var logged strings.Builder
	n := &Node{host: &feature.Host{}}
	n.Logger, n.host.Failure = slog.New(slog.NewTextHandler(&logged, nil)), task.NewFailure()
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
