package clusteradmin

import (
	"strings"
	"testing"
	"time"

	"ottla/internal/admin/mirroradmin"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

func TestHealthReportsRecordsThatAMirrorHasMissed(t *testing.T) {
	for text, missed := range map[string]bool{
		"orders-0, orders-1: the source deleted offsets 5 to 9 before they were copied": true,
		"orders-0: " + api.QuotaWarning:                   false,
		"Topic orders: it has messages of format 0 or 1.": false,
	} {
		for _, topic := range []api.Topic{levelTopic, {State: state.Promoted}} {
			warning := api.Finding{Topic: "orders", Text: text, Missed: missed}
			findings := mirrorFindings(mirrorOf(topic, api.Report{Warnings: []api.Finding{warning}}))
			doctor := diagnoseHealth(findings, nil, nil)[0].Status
			if finding.Caveat(findings) != "" != missed || doctor == StatusWarning != missed || finding.Problems(findings) > 0 {
				t.Errorf("%q: got %+v, which doctor rates %s", text, findings, doctor)
			}
		}
	}
}

func TestHowHealthAndDoctorRateAMirror(t *testing.T) {
	lagging := api.Topic{State: state.Forwarding, Lag: api.Lag{LagRecords: 9, LagMs: 90_000, RemainingMs: api.Unknown}}
	stuck, gaining, idle := copyingTopic, copyingTopic, copyingTopic
	idle.IdleMs = 30_000
	stuck.RemainingMs, gaining.LagMs = api.Unknown, time.Hour.Milliseconds()
	diverged := api.Topic{State: state.Promoted, Problems: []string{"written since"}}
	for _, c := range []struct {
		mirror    *api.Mirror
		kind      finding.Kind
		unhealthy bool
		doctor    Status
		next      string
	}{
		{mirrorOf(levelTopic, api.Report{}), "", false, StatusOK, "mirror forward old"},
		{mirrorOf(copyingTopic, api.Report{}), finding.MirrorCopying, false, StatusNotice, "status old --wait"},
		{mirrorOf(lagging, api.Report{}), finding.MirrorLagging, false, StatusWarning, "status old --wait"},
		{mirrorOf(stuck, api.Report{}), finding.MirrorLagging, false, StatusWarning, "status old --wait"},
		{mirrorOf(gaining, api.Report{}), finding.MirrorLagging, false, StatusWarning, "status old --wait"},
		{mirrorOf(lagging, deadSource), finding.MirrorFailing, false, StatusProblem, "fix the problems"},
		{mirrorOf(idle, api.Report{}), finding.MirrorFailing, true, StatusProblem, "status old --wait"},
		{mirrorOf(stoppedTopic, api.Report{}), finding.MirrorStopped, true, StatusProblem, "promote old orders --force"},
		{mirrorOf(diverged, api.Report{}), finding.MirrorDiverged, true, StatusProblem, "produce the missing records"},
		{mirrorOf(api.Topic{State: state.Promoted, Stopped: 1}, api.Report{}), "", false, StatusOK, "mirror delete old"},
	} {
		findings, kinds := mirrorFindings(c.mirror), finding.Kind("")
		for _, f := range findings {
			kinds += f.Kind
		}
		if allIsWell := finding.Problems(findings) == 0 && finding.Caveat(findings) == ""; allIsWell != (c.kind == "") {
			t.Errorf("all is well is %t with %+v", allIsWell, findings)
		}
		doctor, next := diagnoseHealth(findings, nil, nil)[0].Status, mirroradmin.NextMirrorStep(c.mirror, nil)
		if kinds != c.kind || finding.Problems(findings) > 0 != c.unhealthy || doctor != c.doctor ||
			!strings.Contains(next, c.next) {
			t.Errorf("want %q: got %+v, which doctor rates %s, and the next step %q", c.kind, findings, doctor, next)
		}
	}
}

func mirrorOf(t api.Topic, report api.Report) *api.Mirror {
	t.Name = "orders"
	return &api.Mirror{Name: "old", State: t.State, Lag: t.Lag, Topics: []api.Topic{t}, Report: report}
}

var (
	levelTopic   = api.Topic{State: state.Mirroring, Lag: api.Lag{CaughtUp: true}}
	copyingTopic = api.Topic{State: state.Mirroring,
		Lag: api.Lag{LagRecords: 600, SourceRecords: 1000, LagMs: api.Unknown, RemainingMs: 90_000}}
	stoppedTopic = api.Topic{State: state.Mirroring, Stopped: 1, Problems: []string{"truncated"}}
	deadSource   = api.Report{Problems: []api.Finding{{Text: "the source does not answer"}}}
)

func mirrorFindings(m *api.Mirror) []finding.Finding {
	return finding.List(health.OfMirror(m), "")
}
