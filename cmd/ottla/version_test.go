package main

import (
	"encoding/json"
	"runtime/debug"
	"testing"
)

func TestVersionNamesTheCommit(t *testing.T) {
	const hash = "1315f29000000000000000000000000000000abc"
	clone, dirty := parseStamp(hash+":1798279200"), parseStamp(hash+":1798279200:dirty")
	plainBuild := toolchainRevision([]debug.BuildSetting{
		{Key: "vcs.revision", Value: "5ca6ea7abc"},
		{Key: "vcs.time", Value: "2026-01-02T23:30:00Z"},
		{Key: "vcs.modified", Value: "true"},
	})
	// A source tree that git archive has not written still has the placeholder.
	unknown := []revision{parseStamp(""), parseStamp(":dirty"), parseStamp("$Format:%H:%ct$"), toolchainRevision(nil)}
	for name, c := range map[string]struct {
		packaged        string
		revisions       []revision
		version, commit string
	}{
		"clone":              {"", []revision{clone, plainBuild}, baseVersion + "+20261226.1315f29", hash},
		"local changes":      {"", []revision{dirty}, baseVersion + "+20261226.1315f29.dirty", hash},
		"go build":           {"", append(unknown, plainBuild), baseVersion + "+20260102.5ca6ea7.dirty", "5ca6ea7abc"},
		"no git":             {"", unknown, baseVersion, "unknown"},
		"packaged":           {"1.2.3-1", []revision{dirty}, "1.2.3-1", hash},
		"packaged, from tar": {"1.2.3-1", unknown, "1.2.3-1", "unknown"},
	} {
		if version, commit := describeBuild(c.packaged, c.revisions...); version != c.version || commit != c.commit {
			t.Errorf("%s: version %s, commit %s; want %s, %s", name, version, commit, c.version, c.commit)
		}
	}
}

func TestVersionFlagAgreesWithTheCommand(t *testing.T) {
	out, err := run(t.Context(), nil, "version", "--output", "json")
	var rows []map[string]string
	if err != nil || json.Unmarshal([]byte(out), &rows) != nil || len(rows) != 1 {
		t.Fatalf("ottla version: %q, %v", out, err)
	}
	want := "ottla version " + rows[0]["version"] + " (commit " + rows[0]["commit"] + ")\n"
	if got, err := run(t.Context(), nil, "--version"); got != want || err != nil {
		t.Errorf("ottla --version: %q, %v; want %q", got, err, want)
	}
}
