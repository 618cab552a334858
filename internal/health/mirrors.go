package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/meta/mirror/wording"
	"ottla/protocol"
)

// OfMirror returns at most one finding of each kind, however many topics m has.
func OfMirror(m *api.Mirror) (found []finding.Raised) {
	raise := func(kind finding.Kind, fact string) finding.Raised {
		return kind.At(finding.NoNode, "mirror %s %s", protocol.Printable(m.Name), fact).About(m.Name)
	}
	if stopped := wording.MirrorTopics(m, wording.IsStopped); len(stopped) > 0 {
		found = append(found, raise(finding.MirrorStopped,
			"has stopped copying partitions of "+phrase.Abbreviate(stopped)+", and will not resume"))
	}
	if lines := wording.ProblemsOf(m, wording.IsPromoted); len(lines) > 0 {
		found = append(found,
			raise(finding.MirrorDiverged, "has promoted topics that differ from the source: "+firstOf(lines)))
	}
	if missed := wording.FindingTexts(m.Missed()); len(missed) > 0 {
		f := raise(finding.MirrorMissed, "may have missed records: "+firstOf(missed))
		found = append(found, f.Past(m.Name, m.CreatedMs, missed))
	}
	isCopied := func(t api.Topic) bool { return t.State != state.Promoted && !wording.IsStopped(t) }
	stalled := wording.ProblemsOf(m, isCopied)
	if idle := time.Duration(m.IdleMs) * time.Millisecond; len(stalled) == 0 && idle >= maxMirrorIdle {
		stalled = []string{fmt.Sprint("it has copied nothing for ", idle.Round(time.Second))}
	}
	failing, progress := wording.WithMirrorProblems(m, stalled), wording.MirrorProgress(m.Lag)
	isBehind := slices.ContainsFunc(m.Topics, func(t api.Topic) bool { return isCopied(t) && !t.CaughtUp })
	switch {
	case len(failing) > 0:
		f := raise(finding.MirrorFailing, "is failing: "+firstOf(failing)).MildIf(len(stalled) == 0)
		if isBehind {
			f.Fact += ". It is " + progress
		}
		found = append(found, f)
	case isBehind:
		f := raise(finding.MirrorCopying, "is copying: "+progress)
		if isLagging(m.Lag) {
			f = raise(finding.MirrorLagging, "is lagging: "+progress)
		}
		if m.RemainingMs > 0 {
			f.SecondsLeft = new(float64(m.RemainingMs) / 1000)
		}
		found = append(found, f)
	}
	return found
}

// UnknownMirrors is the finding that a broker cannot describe the mirrors.
func UnknownMirrors(node int32, err error) finding.Raised {
	return finding.MirrorFailing.At(node, "the state of the mirrors is unknown: node %d: %v", node, err).
		Advise("See `ottla mirror list`").MildIf(true)
}

// maxMirrorIdle is how long a mirror may be behind without progress. Its leaders report an error sooner.
const maxMirrorIdle = 30 * time.Second

// isLagging reports whether a mirror is a minute behind. A leader knows no lag in time until it has caught up
// once, so in the first copy and after a restart the question is whether the backlog shrinks.
func isLagging(l api.Lag) bool {
	if l.LagMs == api.Unknown {
		return l.LagRecords > 0 && l.RemainingMs == api.Unknown
	}
	return l.LagMs >= time.Minute.Milliseconds()
}

// firstOf returns the first of several problems, and how many follow.
func firstOf(problems []string) string {
	first := strings.TrimSuffix(problems[0], ".")
	if len(problems) == 1 {
		return first
	}
	return fmt.Sprintf("%s (and %s)", first, phrase.Quantity(len(problems)-1, "more problem"))
}
