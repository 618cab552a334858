package console

import (
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

func TestAMirrorsPagePutsFaultsFirstAndShowsNoUnknownLagAsZero(t *testing.T) {
	behind := api.Lag{LagRecords: 1500, LagMs: 60_000, SourceRecords: 2000, RemainingMs: 90_000}
	unknown := api.Lag{LagRecords: api.Unknown, LagMs: api.Unknown, RemainingMs: api.Unknown}
	m := &api.Mirror{Name: "old", State: state.Mirroring, Lag: unknown, Topics: []api.Topic{
		{Name: "done", State: state.Promoted, PartitionCount: 1, Forced: true},
		{Name: "level", State: state.Forwarding, PartitionCount: 2, Lag: api.Lag{CaughtUp: true}},
		{Name: "large", State: state.Mirroring, PartitionCount: 3, Lag: behind, Blockers: []string{"it lags"}},
		{Name: "silent", State: state.Mirroring, PartitionCount: 4, Lag: api.Lag{LagMs: 9000}},
		{Name: "lost", State: state.Mirroring, PartitionCount: 5, Lag: unknown, Stopped: 1, Problems: []string{"truncated"}},
	}}
	m.Groups = []api.Group{{Name: "<b>", State: api.GroupBehind, ActiveOnSource: true, CopiedMs: 1000}}
	m.UsersToCreate, m.Warnings = []string{"ann", "bob"}, make([]api.Finding, 12)

	w := httptest.NewRecorder()
	r := &request{console: &Console{}, w: w, http: httptest.NewRequest("GET", "/console/mirror?name=old", nil)}
	r.query = r.http.URL.Query()
	content, err := parsed("mirror", false)
	if err == nil {
		err = content.ExecuteTemplate(w, "content", view{mirrorPage(r, m), r})
	}
	if err != nil {
		t.Fatal(err)
	}
	text := regexp.MustCompile(`(<[^>]*>|\s)+`).ReplaceAllString(w.Body.String(), " ")
	for _, want := range []string{
		"Copied – not known Lag – records", "Time left – not known",
		"Problems lost: truncated", "promotion large: it lags", "And 2 more", "may lack", "ann, bob.",
		"ottla mirror promote old lost --force",
		"lost Mirroring 5 – – Stopped large Mirroring 3 1,500 1 min 25%, about 1.5 min left " +
			"silent Mirroring 4 – 9 s Not known level Forwarding 2 0 0 s Caught up done Promoted 1 – – Forced",
		"&lt;b&gt; Behind Active 1970-01-01 00:00:01 UTC",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the page lacks %q: %s", want, text)
		}
	}
}

func TestAClusterWithAFailingMirrorIsNotShownAsHealthy(t *testing.T) {
	content, err := parsed("health", false)
	if err != nil {
		t.Fatal(err)
	}
	for _, caveat := range []string{"", "a mirror is failing"} {
		var page strings.Builder
		err := content.ExecuteTemplate(&page, "health", healthSummary{Checked: true, Caveat: caveat})
		if healthy := strings.Contains(page.String(), "is healthy"); err != nil || healthy != (caveat == "") {
			t.Errorf("with the caveat %q: %s, %v", caveat, &page, err)
		}
	}
}
