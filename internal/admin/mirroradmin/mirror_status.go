package mirroradmin

import (
	"fmt"
	"slices"

	"ottla/internal/admin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/meta/mirror/wording"
	"ottla/protocol"
)

// MirrorTopicsIn names the topics of m that are in a phase.
func MirrorTopicsIn(m *api.Mirror, phase state.Phase) []string {
	return wording.MirrorTopics(m, func(t api.Topic) bool { return t.State == phase })
}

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

// MirrorProblems returns a line for each fault of m or its topics.
func MirrorProblems(m *api.Mirror) []string {
	return wording.WithMirrorProblems(m, wording.TopicLines(m, func(t api.Topic) []string { return t.Problems }))
}

// MirrorBlockers returns a line for everything else that keeps topics from being promoted.
func MirrorBlockers(m *api.Mirror) []string {
	return wording.TopicLines(m, func(t api.Topic) []string { return t.Blockers })
}

// NextMirrorStep says what the operator of m does next. named has the topics to which m was narrowed, if any.
func NextMirrorStep(m *api.Mirror, named []string) string {
	command := func(verb string, flags ...string) string {
		return "`" + wording.MirrorCommand(verb, m.Name, slices.Concat(named, flags)...) + "`"
	}
	blocked, troubled := len(MirrorBlockers(m)) > 0, len(MirrorProblems(m)) > 0
	consuming := mirrorGroups(m, func(g api.Group) bool { return g.ActiveOnSource })
	switch {
	case slices.ContainsFunc(m.Topics, wording.IsStopped):
		return "a stopped partition does not resume. " + stoppedAdvice(m)
	case len(m.Topics) == 0 && m.State != state.Promoted && !troubled:
		return "wait for the source to get a matching topic, or run " + command("alter", "--topics", "REGEX")
	case len(wording.ProblemsOf(m, wording.IsPromoted)) > 0 && (m.CaughtUp || !StillCopies(m)):
		return "a promoted topic gets no more records from the source. " +
			"Move the producers that still write there, and produce the missing records here"
	case !StillCopies(m) && len(named) > 0:
		return "`" + wording.MirrorCommand("status", m.Name) + "` shows the whole mirror"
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
	if stopped := wording.MirrorTopics(m, wording.IsStopped); len(stopped) == 1 {
		topic = stopped[0]
	}
	return fmt.Sprintf("Keep what was copied with `%s`; that leaves behind all that is not copied yet.\n"+
		"It may be the only copy. Once you have saved its records, `ottla topic delete %s` has the topic copied anew",
		wording.MirrorCommand("promote", m.Name, topic, "--force"), topic)
}
