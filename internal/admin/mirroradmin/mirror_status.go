package mirroradmin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/admin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

// MirrorTopics names the topics of m that match.
func MirrorTopics(m *api.Mirror, match func(api.Topic) bool) (names []string) {
	for _, t := range m.Topics {
		if match(t) {
			names = append(names, t.Name)
		}
	}
	return names
}

// MirrorTopicsIn names the topics of m that are in a phase.
func MirrorTopicsIn(m *api.Mirror, phase state.Phase) []string {
	return MirrorTopics(m, func(t api.Topic) bool { return t.State == phase })
}

// IsStopped reports whether a topic that is not promoted has a stopped partition.
func IsStopped(t api.Topic) bool { return t.Stopped > 0 && t.State != state.Promoted }

func IsPromoted(t api.Topic) bool { return t.State == state.Promoted }

// StillCopies reports whether m has a topic that is not promoted.
func StillCopies(m *api.Mirror) bool { return len(MirrorTopicsIn(m, state.Promoted)) < len(m.Topics) }

func mirrorGroups(m *api.Mirror, match func(api.Group) bool) (names []string) {
	for _, g := range m.Groups {
		if match(g) {
			names = append(names, protocol.Printable(g.Name))
		}
	}
	return names
}

func isBehind(g api.Group) bool { return g.State == api.GroupBehind }

// FindingTexts returns the findings in a form that is safe for a terminal. They may quote the source.
func FindingTexts(findings []api.Finding) (texts []string) {
	for _, f := range findings {
		texts = append(texts, protocol.Printable(f.Text))
	}
	return texts
}

// MirrorProblems returns a line for each fault of m or its topics.
func MirrorProblems(m *api.Mirror) []string {
	return WithMirrorProblems(m, topicLines(m, func(t api.Topic) []string { return t.Problems }))
}

// WithMirrorProblems puts m's own problems before lines. Every part of a mirror reports a dead source, so a line
// is left out if it only repeats a problem of the whole mirror, or ends in one as its cause.
func WithMirrorProblems(m *api.Mirror, lines []string) []string {
	clause := func(text string) string { return strings.ToLower(strings.TrimSuffix(text, ".")) }
	shown := map[string]bool{} // has the problems of the whole mirror
	for _, f := range m.Problems {
		if f.Topic == "" && f.Group == "" {
			shown[clause(f.Text)] = false
		}
	}
	return slices.DeleteFunc(append(FindingTexts(m.Problems), lines...), func(line string) bool {
		line = clause(line)
		for cause := range shown {
			if strings.HasSuffix(line, ": "+cause) {
				return true
			}
		}
		repeated, general := shown[line]
		if general {
			shown[line] = true
		}
		return repeated
	})
}

// MirrorBlockers returns a line for everything else that keeps topics from being promoted.
func MirrorBlockers(m *api.Mirror) []string {
	return topicLines(m, func(t api.Topic) []string { return t.Blockers })
}

// topicLines returns one line for each cause in texts such as "orders-0, orders-2: cause". A cause that several
// topics share names only the topics.
func topicLines(m *api.Mirror, textsOf func(api.Topic) []string) []string {
	type place struct{ topic, partitions string }
	var found admin.Causes[place]
	for _, t := range m.Topics {
		for _, text := range textsOf(t) {
			partitions, cause, cut := strings.Cut(text, ": ")
			if !cut || !strings.HasPrefix(partitions, t.Name+"-") {
				partitions, cause = t.Name, text
			}
			found.Add(protocol.Printable(cause), place{t.Name, protocol.Printable(partitions)})
		}
	}
	return found.Lines(func(places []place) string {
		if len(places) == 1 {
			return places[0].partitions
		}
		topics := make([]string, len(places))
		for i, p := range places {
			topics[i] = p.topic
		}
		return admin.Abbreviate(topics)
	})
}

// MirrorProgress words a lag, such as "1200 records behind, 40% copied, 12 MiB/s, about 3s left".
func MirrorProgress(l api.Lag) string {
	if l.CaughtUp {
		return "caught up"
	}
	var parts []string
	if l.LagRecords > 0 {
		parts = append(parts, admin.Quantity(int(l.LagRecords), "record")+" behind")
		if l.SourceRecords >= l.LagRecords {
			parts = append(parts, fmt.Sprintf("%d%% copied", (l.SourceRecords-l.LagRecords)*100/l.SourceRecords))
		}
	} else { // a lag of 0 that has not caught up is that of a source which has stopped answering
		parts = append(parts, "behind by an unknown number of records")
	}
	if l.LagMs >= 1000 {
		parts = append(parts, "lag "+admin.RoundedDuration(time.Duration(l.LagMs)*time.Millisecond))
	}
	if l.BytesPerSecond > 0 {
		parts = append(parts, admin.RoundedSize(l.BytesPerSecond)+"/s")
	}
	left := "time left unknown"
	if l.RemainingMs > 0 {
		left = "about " + admin.RoundedDuration(max(time.Duration(l.RemainingMs)*time.Millisecond, time.Second)) + " left"
	}
	return strings.Join(append(parts, left), ", ")
}

// MirrorCommand returns a command line that a message suggests.
func MirrorCommand(verb, mirror string, arguments ...string) string {
	return strings.Join(append([]string{"ottla mirror", verb, admin.ShellName(mirror)}, arguments...), " ")
}

// NextMirrorStep says what the operator of m does next. named has the topics to which m was narrowed, if any.
func NextMirrorStep(m *api.Mirror, named []string) string {
	command := func(verb string, flags ...string) string {
		return "`" + MirrorCommand(verb, m.Name, slices.Concat(named, flags)...) + "`"
	}
	blocked, troubled := len(MirrorBlockers(m)) > 0, len(MirrorProblems(m)) > 0
	consuming := mirrorGroups(m, func(g api.Group) bool { return g.ActiveOnSource })
	switch {
	case slices.ContainsFunc(m.Topics, IsStopped):
		return "a stopped partition does not resume. " + stoppedAdvice(m)
	case len(m.Topics) == 0 && m.State != state.Promoted && !troubled:
		return "wait for the source to get a matching topic, or run " + command("alter", "--topics", "REGEX")
	case len(ProblemsOf(m, IsPromoted)) > 0 && (m.CaughtUp || !StillCopies(m)):
		return "a promoted topic gets no more records from the source. " +
			"Move the producers that still write there, and produce the missing records here"
	case !StillCopies(m) && len(named) > 0:
		return "`" + MirrorCommand("status", m.Name) + "` shows the whole mirror"
	case !StillCopies(m) && troubled:
		return "look into the problems. " + command("delete", "--force") + " ends the mirror and its reports"
	case !StillCopies(m):
		return "once no client uses the source, run " + command("delete")
	case troubled && m.CaughtUp: // so the source is not gone
		return "fix the problems; the mirror retries by itself"
	case troubled:
		return "fix the problems; the mirror retries by itself. Only if the source is gone for good, run " +
			command("promote", "--force")
	case len(MirrorTopicsIn(m, state.Promoting)) > 0:
		return "a promotion is under way; see its result with " + command("status")
	case checkCaughtUp(m) != nil:
		return "wait for the copy with " + command("status", "--wait", "1h")
	case len(MirrorTopicsIn(m, state.Mirroring)) > 0:
		return "to move producers one at a time, run " + command("forward") + ".\n" +
			"Or stop the source's clients, and run " + command("promote") + ". A standby stays as it is"
	case blocked:
		return "move or stop the source's remaining producers, move its consumers, and run " + command("promote")
	case len(consuming) > 0:
		return fmt.Sprintf("move the groups that still use the source (%s), and run %s",
			admin.Abbreviate(consuming), command("promote"))
	}
	return "once all clients have moved, run " + command("promote")
}

func stoppedAdvice(m *api.Mirror) string {
	topic := "TOPIC"
	if stopped := MirrorTopics(m, IsStopped); len(stopped) == 1 {
		topic = stopped[0]
	}
	return fmt.Sprintf("Keep what was copied with `%s`; that leaves behind all that is not copied yet.\n"+
		"It may be the only copy. Once you have saved its records, `ottla topic delete %s` has the topic copied anew",
		MirrorCommand("promote", m.Name, topic, "--force"), topic)
}

// ProblemsOf returns the problems of the topics that match, one line for each cause.
func ProblemsOf(m *api.Mirror, match func(api.Topic) bool) []string {
	return topicLines(m, func(t api.Topic) []string {
		if !match(t) {
			return nil
		}
		return t.Problems
	})
}
