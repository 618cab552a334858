// Package wording puts a mirror's status into words, for the brokers' findings and for the tools.
package wording

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/base/phrase"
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

// IsStopped reports whether a topic that is not promoted has a stopped partition.
func IsStopped(t api.Topic) bool { return t.Stopped > 0 && t.State != state.Promoted }

// IsPromoted reports whether a topic no longer follows the source.
func IsPromoted(t api.Topic) bool { return t.State == state.Promoted }

// FindingTexts returns the findings in a form that is safe for a terminal. They may quote the source.
func FindingTexts(findings []api.Finding) (texts []string) {
	for _, f := range findings {
		texts = append(texts, protocol.Printable(f.Text))
	}
	return texts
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

// TopicLines returns one line for each cause in texts such as "orders-0, orders-2: cause". A cause that several
// topics share names only the topics.
func TopicLines(m *api.Mirror, textsOf func(api.Topic) []string) []string {
	type place struct{ topic, partitions string }
	var found phrase.Causes[place]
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
		return phrase.Abbreviate(topics)
	})
}

// ProblemsOf returns the problems of the topics that match, one line for each cause.
func ProblemsOf(m *api.Mirror, match func(api.Topic) bool) []string {
	return TopicLines(m, func(t api.Topic) []string {
		if !match(t) {
			return nil
		}
		return t.Problems
	})
}

// MirrorProgress words a lag, such as "1200 records behind, 40% copied, 12 MiB/s, about 3s left".
func MirrorProgress(l api.Lag) string {
	if l.CaughtUp {
		return "caught up"
	}
	var parts []string
	if l.LagRecords > 0 {
		parts = append(parts, phrase.Quantity(int(l.LagRecords), "record")+" behind")
		if l.SourceRecords >= l.LagRecords {
			parts = append(parts, fmt.Sprintf("%d%% copied", (l.SourceRecords-l.LagRecords)*100/l.SourceRecords))
		}
	} else { // a lag of 0 that has not caught up is that of a source which has stopped answering
		parts = append(parts, "behind by an unknown number of records")
	}
	if l.LagMs >= 1000 {
		parts = append(parts, "lag "+phrase.RoundedDuration(time.Duration(l.LagMs)*time.Millisecond))
	}
	if l.BytesPerSecond > 0 {
		parts = append(parts, phrase.RoundedSize(l.BytesPerSecond)+"/s")
	}
	left := "time left unknown"
	if l.RemainingMs > 0 {
		left = "about " + phrase.RoundedDuration(max(time.Duration(l.RemainingMs)*time.Millisecond, time.Second)) + " left"
	}
	return strings.Join(append(parts, left), ", ")
}

// MirrorCommand returns a command line that a message suggests.
func MirrorCommand(verb, mirror string, arguments ...string) string {
	return strings.Join(append([]string{"ottla mirror", verb, phrase.ShellName(mirror)}, arguments...), " ")
}
