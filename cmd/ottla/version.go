package main

import (
	"cmp"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	nodereport "ottla/internal/meta/report"
)

// baseVersion is the version of this source tree. A build appends the commit's date and hash.
const baseVersion = "1.1.0"

// archiveStamp is filled in by git archive (see .gitattributes).
const archiveStamp = "$Format:%H:%ct$"

// The Makefile sets these with the linker's -X.
var (
	packagedVersion string // make VERSION=...
	gitStamp        string // HASH:UNIXTIME, and :dirty after it if the tree has local changes
)

// revision is the commit that a binary was built from. The zero value is an unknown one.
type revision struct {
	hash  string
	time  time.Time
	dirty bool
}

// parseStamp reads the format of gitStamp.
func parseStamp(stamp string) revision {
	hash, rest, _ := strings.Cut(stamp, ":")
	unixTime, state, _ := strings.Cut(rest, ":")
	seconds, err := strconv.ParseInt(unixTime, 10, 64)
	if err != nil {
		return revision{}
	}
	return revision{hash: hash, time: time.Unix(seconds, 0), dirty: state == "dirty"}
}

// toolchainRevision is the commit that a plain go build has recorded.
func toolchainRevision(settings []debug.BuildSetting) revision {
	values := map[string]string{}
	for _, s := range settings {
		values[s.Key] = s.Value
	}
	at, err := time.Parse(time.RFC3339, values["vcs.time"])
	if err != nil {
		return revision{}
	}
	return revision{hash: values["vcs.revision"], time: at, dirty: values["vcs.modified"] == "true"}
}

// describeBuild returns the version, such as 1.1.0+20261226.1315f29.dirty, and the commit of the
// first revision that is known. A packaged version replaces the whole version.
func describeBuild(packaged string, revisions ...revision) (version, commit string) {
	for _, r := range revisions {
		if r.hash == "" {
			continue
		}
		version = baseVersion + "+" + r.time.UTC().Format("20060102") + "." + r.hash[:min(len(r.hash), 7)]
		if r.dirty {
			version += ".dirty"
		}
		return cmp.Or(packaged, version), r.hash
	}
	return cmp.Or(packaged, baseVersion), "unknown"
}

// buildVersion describes this binary. The toolchain's record comes last, because it names the
// enclosing repository when an archive was unpacked inside one.
func buildVersion() (version, commit string) {
	var recorded revision
	if info, ok := debug.ReadBuildInfo(); ok {
		recorded = toolchainRevision(info.Settings)
	}
	return describeBuild(packagedVersion, parseStamp(gitStamp), parseStamp(archiveStamp), recorded)
}

// The nodes that this binary runs report its version.
func init() { nodereport.Version, _ = buildVersion() }

// versionLine is what --version prints after "ottla version".
func versionLine() string {
	version, commit := buildVersion()
	return version + " (commit " + commit + ")"
}

func newVersion() *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:     "version",
		Example: "  ottla version --output json",
		Short:   "Print the version, commit, Go version and platform",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			version, commit := buildVersion()
			return out.print(c, table{
				columns: []string{"version", "commit", "go", "platform"},
				rows:    [][]any{{version, commit, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}},
			})
		},
	}
	out.flag(c)
	return c
}
