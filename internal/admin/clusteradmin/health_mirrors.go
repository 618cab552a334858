package clusteradmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

// Kinds of Finding about mirrors. A mirror that makes progress has only notices, so that a copy of several days does
// not hold up a rolling restart.
const (
	KindMirrorStopped  = "mirror_stopped"  // partitions will not be copied any more
	KindMirrorDiverged = "mirror_diverged" // the source has got records after the promotion
	KindMirrorFailing  = "mirror_failing"  // something is not copied; a notice unless that is records
	KindMirrorMissed   = "mirror_missed"   // a notice, as it lasts as long as the mirror: see api.Mirror.Missed
	KindMirrorLagging  = "mirror_lagging"  // a notice: see isLagging
	KindMirrorCopying  = "mirror_copying"  // a notice: it is catching up, as during the first copy
)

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

// MirrorCaveat says why not all is well although findings has only notices, or returns "".
func MirrorCaveat(findings []admin.Finding) (caveat string) {
	for _, f := range findings {
		switch f.Kind {
		case KindMirrorFailing:
			return "a mirror is failing"
		case KindMirrorMissed:
			caveat = "a mirror may have missed records"
		case KindMirrorLagging, KindMirrorCopying:
			caveat = cmp.Or(caveat, "a mirror is behind its source")
		}
	}
	return caveat
}

// mirrorHealth asks a broker whose report says that there are mirrors. The report takes the same permission.
func mirrorHealth(ctx context.Context, cl *kgo.Client, nodes []admin.NodeReport) (findings []admin.Finding) {
	at := slices.IndexFunc(nodes, func(n admin.NodeReport) bool { return n.Report != nil && n.Report.HasMirrors })
	if at < 0 {
		return nil
	}
	resp, err := mirroradmin.AskMirror(ctx, cl.Broker(int(nodes[at].ID)), api.Request{Op: api.Describe})
	if err != nil {
		return []admin.Finding{{Kind: KindMirrorFailing, Node: nodes[at].ID, Notice: true,
			Message: fmt.Sprintf("the state of the mirrors is unknown: node %d %v", nodes[at].ID, err)}}
	}
	for i := range resp.Mirrors {
		findings = append(findings, mirrorFindings(&resp.Mirrors[i])...)
	}
	return findings
}

// mirrorFindings returns at most one finding of each kind, however many topics m has.
func mirrorFindings(m *api.Mirror) (findings []admin.Finding) {
	add := func(kind string, notice bool, text string) {
		findings = append(findings, admin.Finding{Kind: kind, Node: -1, Notice: notice, Message: fmt.Sprintf(
			"mirror %s %s. See `%s`", protocol.Printable(m.Name), text, mirroradmin.MirrorCommand("status", m.Name))})
	}
	if stopped := mirroradmin.MirrorTopics(m, mirroradmin.IsStopped); len(stopped) > 0 {
		add(KindMirrorStopped, false, "has stopped copying partitions of "+admin.Abbreviate(stopped)+", and will not resume")
	}
	if lines := mirroradmin.ProblemsOf(m, mirroradmin.IsPromoted); len(lines) > 0 {
		add(KindMirrorDiverged, false, "has promoted topics that differ from the source: "+firstOf(lines))
	}
	if missed := mirroradmin.FindingTexts(m.Missed()); len(missed) > 0 {
		add(KindMirrorMissed, true, "may have missed records: "+firstOf(missed))
	}
	stalled := mirroradmin.ProblemsOf(m, func(t api.Topic) bool {
		return t.State != state.Promoted && !mirroradmin.IsStopped(t)
	})
	if idle := time.Duration(m.IdleMs) * time.Millisecond; len(stalled) == 0 && idle >= maxMirrorIdle {
		stalled = []string{fmt.Sprint("it has copied nothing for ", idle.Round(time.Second))}
	}
	failing := mirroradmin.WithMirrorProblems(m, stalled)
	behind := slices.ContainsFunc(m.Topics, func(t api.Topic) bool {
		return t.State != state.Promoted && !mirroradmin.IsStopped(t) && !t.CaughtUp
	})
	switch {
	case len(failing) > 0 && behind:
		add(KindMirrorFailing, len(stalled) == 0, "is failing: "+firstOf(failing)+". It is "+mirroradmin.MirrorProgress(m.Lag))
	case len(failing) > 0:
		add(KindMirrorFailing, len(stalled) == 0, "is failing: "+firstOf(failing))
	case behind:
		if isLagging(m.Lag) {
			add(KindMirrorLagging, true, "is lagging: "+mirroradmin.MirrorProgress(m.Lag))
		} else {
			add(KindMirrorCopying, true, "is copying: "+mirroradmin.MirrorProgress(m.Lag))
		}
		if m.RemainingMs > 0 {
			findings[len(findings)-1].SecondsLeft = new(float64(m.RemainingMs) / 1000)
		}
	}
	return findings
}

// firstOf returns the first of several problems, and how many follow.
func firstOf(problems []string) string {
	first := strings.TrimSuffix(problems[0], ".")
	if len(problems) == 1 {
		return first
	}
	return fmt.Sprintf("%s (and %s)", first, admin.Quantity(len(problems)-1, "more problem"))
}
