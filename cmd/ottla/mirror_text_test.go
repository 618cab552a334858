package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

func expectMirrorText(t *testing.T, m *api.Mirror, patterns ...string) string {
	t.Helper()
	w := mirrorText{mirror: m}
	w.writeStatus()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(w.String()) {
			t.Errorf("no %q in:\n%s", pattern, w.String())
		}
	}
	return w.String()
}

func TestTheStatusOfALargeMirrorIsShortAndShowsTheWorstFirst(t *testing.T) {
	unknown := api.Lag{LagRecords: api.Unknown, LagMs: api.Unknown, RemainingMs: api.Unknown}
	m := &api.Mirror{Name: "old", Lag: unknown}
	for i := range 1000 {
		m.Topics = append(m.Topics, api.Topic{Name: fmt.Sprint("t", i), State: state.Mirroring, PartitionCount: 3,
			Lag: unknown, Problems: []string{fmt.Sprintf("t%d-0: no answer\x1b[2J", i)}})
	}
	m.Topics[999].Stopped = 1
	text := expectMirrorText(t, m, `PROGRESS\nt999 +mirroring +3 +- +- +1 partition stopped`, "and 980 more",
		"unknown number of records, time left unknown", "t4 and 995 more: ", `\nNext: .*promote old t999 --force`)
	if strings.Count(text, "\n") > 40 || strings.Contains(text, "\x1b") {
		t.Error(text)
	}
}

func TestTheStatusOfAForcedMirrorSaysWhatItMayLack(t *testing.T) {
	m := &api.Mirror{Name: "old", Topics: []api.Topic{{Name: "t", State: state.Promoted, Forced: true, SinceMs: 65_000,
		Ends: []state.End{
			{Offset: 7, SourceEnd: 7, ContactMs: 9000},
			{Offset: 3, SourceEnd: -1},
			{Offset: 10, SourceEnd: 15, ContactMs: 8000, Aborted: 2},
		}}}}
	expectMirrorText(t, m, `missing:\n  t-2 lacks the source's offsets 10 to 14, .*:08Z; 2 open transactions aborted`,
		`t-0 lacks anything .*:09Z, from offset 7`, `t-1 may lack anything from offset 3 .* unknown`, "unknown when group")
	m.Groups = []api.Group{{Name: "a", CopiedMs: 6000}, {Name: "b", CopiedMs: 5000}}
	expectMirrorText(t, m, `Group offsets are as of .*:05Z, 1m0s before the promotion`)
	m.Groups, m.Topics[0].OffsetsCopiedMs = nil, 4000
	expectMirrorText(t, m, `Group offsets are as of .*:04Z`)
}

func TestAMirrorsThrottleTakesUnits(t *testing.T) {
	const invalid = -1
	for text, want := range map[string]byteRate{
		"0": 0, "1000": 1000, "50MB": 50e6, "1.5GiB/s": 3 << 29,
		"": invalid, "-1": invalid, "0.2": invalid, "5mbit": invalid, "NaN": invalid, "1e30": invalid,
	} {
		got := byteRate(invalid)
		if err := got.Set(text); got != want || (err != nil) != (want == invalid) {
			t.Errorf("%q: got %d and %v, want %d", text, got, err, want)
		}
	}
}
