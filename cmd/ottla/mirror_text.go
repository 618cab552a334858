package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/admin"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/meta/mirror/wording"
)

// shownMirrorRows is the length to which a table or list is cut.
const shownMirrorRows = 20

// mirrorText is the text about one mirror.
type mirrorText struct {
	strings.Builder
	mirror *api.Mirror
	named  []string // the topics that the command line names
	all    bool     // cut nothing
}

func (w *mirrorText) linef(format string, args ...any) { fmt.Fprintf(w, format+"\n", args...) }

// command returns a mirror command for the same topics as the one that runs.
func (w *mirrorText) command(verb string, flags ...string) string {
	return wording.MirrorCommand(verb, w.mirror.Name, slices.Concat(w.named, flags)...)
}

// cut returns how many of n entries are shown, and the line that stands for the others.
func (w *mirrorText) cut(n int) (shown int, rest string) {
	if w.all || n <= shownMirrorRows {
		return n, ""
	}
	return shownMirrorRows, fmt.Sprintf("... and %d more; `%s` shows them\n",
		n-shownMirrorRows, w.command("status", "--all"))
}

func (w *mirrorText) writeTable(t table) {
	if shown, rest := w.cut(len(t.rows)); shown > 0 {
		t.rows = t.rows[:shown]
		w.WriteString("\n" + t.String() + rest)
	}
}

func (w *mirrorText) writeList(heading string, lines []string) {
	if shown, rest := w.cut(len(lines)); shown > 0 {
		fmt.Fprintf(w, "\n%s:\n  %s\n%s", heading, strings.Join(lines[:shown], "\n  "), rest)
	}
}

func (w *mirrorText) writeStatus() {
	m := w.mirror
	w.linef("Mirror %s of %s (cluster %s)", cell(m.Name), cell(strings.Join(m.Source, ",")), cell(m.SourceClusterID))
	if flags := settingsAsFlags(m.Settings); flags != "" {
		w.linef("Settings: %s", flags)
	}
	w.writeSummary()
	w.writeTopics()
	w.writePartitions()
	w.writeGroups()
	w.writeLosses()
	w.writeList("Users to create with `ottla user create`, because passwords cannot be copied", cells(m.UsersToCreate))
	w.writeList("Warnings", wording.FindingTexts(m.Warnings))
	w.writeList("Problems", mirroradmin.MirrorProblems(m))
	w.writeList("In the way of a promotion", mirroradmin.MirrorBlockers(m))
	w.linef("\nNext: %s", mirroradmin.NextMirrorStep(m, w.named))
}

func settingsAsFlags(s state.Settings) string {
	var words []string
	for _, pattern := range [][2]string{
		{"--topics", s.Topics}, {"--exclude-topics", s.ExcludeTopics}, {"--groups", s.Groups},
	} {
		if pattern[1] != "" {
			words = append(words, pattern[0], admin.ShellQuote(pattern[1]))
		}
	}
	if s.SkipACLs {
		words = append(words, "--skip-acls")
	}
	if s.BytesPerSecond > 0 {
		words = append(words, fmt.Sprint("--throttle ", s.BytesPerSecond))
	}
	return strings.Join(words, " ")
}

func (w *mirrorText) writeSummary() {
	var counts []string
	for _, phase := range []state.Phase{state.Mirroring, state.Forwarding, state.Promoting, state.Promoted} {
		if n := len(mirroradmin.MirrorTopicsIn(w.mirror, phase)); n > 0 {
			counts = append(counts, fmt.Sprint(n, " ", phase))
		}
	}
	w.linef("Topics: %s", cmp.Or(strings.Join(counts, ", "), "none"))
	if mirroradmin.StillCopies(w.mirror) {
		w.linef("Progress: %s", wording.MirrorProgress(w.mirror.Lag))
	}
}

// lagCells returns a lag in records and seconds. What is promoted has none.
func lagCells(phase state.Phase, l api.Lag) (records, seconds any) {
	copied := phase != state.Promoted
	return knownIf(copied && l.LagRecords >= 0, l.LagRecords), knownIf(copied && l.LagMs >= 0, l.LagMs/1000)
}

// topicCondition returns a few words on a topic, and their rank: the lowest most needs attention.
func topicCondition(t api.Topic) (rank int, words string) {
	switch {
	case wording.IsStopped(t):
		return 0, count(int64(t.Stopped), "partition") + " stopped"
	case len(t.Problems) > 0:
		return 1, "has a problem"
	case t.Forced:
		return 5, "forced"
	case t.State == state.Promoted:
		return 6, "done"
	case !t.CaughtUp && t.RemainingMs > 0:
		return 2, fmt.Sprintf("about %s left", wholeSeconds(max(t.RemainingMs, 1000)))
	case !t.CaughtUp:
		return 2, "not caught up"
	case len(t.Blockers) > 0:
		return 3, "caught up, promotion blocked"
	}
	return 4, "caught up"
}

func (w *mirrorText) writeTopics() {
	t := table{columns: []string{"topic", "state", "partitions", "lag", "lag seconds", "progress"}}
	for _, topic := range slices.SortedStableFunc(slices.Values(w.mirror.Topics), func(a, b api.Topic) int {
		rankA, _ := topicCondition(a)
		rankB, _ := topicCondition(b)
		return cmp.Or(cmp.Compare(rankA, rankB), cmp.Compare(b.LagRecords, a.LagRecords))
	}) {
		_, condition := topicCondition(topic)
		records, seconds := lagCells(topic.State, topic.Lag)
		t.rows = append(t.rows, []any{topic.Name, topic.State, topic.PartitionCount, records, seconds, condition})
	}
	w.writeTable(t)
}

func (w *mirrorText) writePartitions() {
	t := table{columns: []string{"topic", "partition", "end", "source end", "lag seconds", "last contact", "note"}}
	for _, topic := range w.mirror.Topics {
		for _, p := range topic.Partitions {
			t.rows = append(t.rows, []any{topic.Name, p.Partition, knownIf(p.Committed >= 0, p.Committed),
				knownIf(p.SourceEnd >= 0, p.SourceEnd), knownIf(p.LagMs >= 0, p.LagMs/1000),
				knownIf(p.ContactMs > 0, utcTime(p.ContactMs)), cmp.Or(p.Error, p.Warning)})
		}
	}
	if len(t.rows) > 0 {
		w.WriteString("\n" + t.String())
	}
}

func groupRank(g api.Group) int {
	switch {
	case g.State == api.GroupBehind:
		return 0
	case g.ActiveOnSource:
		return 1
	}
	return 2
}

func (w *mirrorText) writeGroups() {
	t := table{columns: []string{"group", "offsets", "active on source", "as of"}}
	for _, g := range slices.SortedStableFunc(slices.Values(w.mirror.Groups), func(a, b api.Group) int {
		return cmp.Compare(groupRank(a), groupRank(b))
	}) {
		t.rows = append(t.rows, []any{g.Name, g.State, g.ActiveOnSource, knownIf(g.CopiedMs > 0, utcTime(g.CopiedMs))})
	}
	w.writeTable(t)
}

// addMirrorColumns extends a table whose rows begin with a topic, if any of them is mirrored.
func addMirrorColumns(t *table, mirrored []api.MirroredTopic) {
	if len(mirrored) == 0 {
		return
	}
	byName := map[any]api.MirroredTopic{}
	for _, m := range mirrored {
		byName[m.Topic] = m
	}
	t.columns = append(t.columns, "mirror", "mirror state")
	for i, row := range t.rows {
		m, found := byName[row[0]]
		t.rows[i] = append(row, knownIf(found, m.Mirror), knownIf(found, m.State))
	}
}
