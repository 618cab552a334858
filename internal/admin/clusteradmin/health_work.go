package clusteradmin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// plannedWork decodes what the active controller has yet to do. It is empty for Apache Kafka and for
// a controller that does not report it. q may be nil.
func (q *Quorum) plannedWork() (work []protocol.PlannedWork, _ error) {
	if q == nil || q.work == nil {
		return nil, nil
	}
	if err := json.Unmarshal(q.work, &work); err != nil {
		return nil, fmt.Errorf("decode the controller's planned work: %w", err)
	}
	return work, nil
}

// withReportedGrowth adds the growth that a broker sees and the active controller does not report,
// because that controller is of an older version.
func withReportedGrowth(work []protocol.PlannedWork, nodes []admin.NodeReport) []protocol.PlannedWork {
	if slices.ContainsFunc(work, func(w protocol.PlannedWork) bool { return w.Kind == protocol.WorkGrowth }) {
		return work
	}
	for _, n := range nodes {
		if n.Report != nil && n.Report.GrowingPartitions > 0 {
			return append(work, protocol.PlannedWork{Kind: protocol.WorkGrowth, Node: -1, Reason: fmt.Sprintf(
				"node %d counts %s left", n.ID, admin.Quantity(n.Report.GrowingPartitions, "partition"))})
		}
	}
	return work
}

// describeWork returns one sentence, without its full stop.
func describeWork(w protocol.PlannedWork) string {
	subject := map[string]string{
		protocol.WorkGrowth: "adding replicas", protocol.WorkDecommission: "the decommission",
		protocol.WorkRebuild: "the rebuild", protocol.WorkReassignment: "a reassignment",
		protocol.WorkBalance: "balancing", protocol.WorkLeaders: "the return of leaderships to preferred replicas",
		protocol.WorkVoters: "the change of voters", protocol.WorkDrain: "the drain",
	}[w.Kind]
	if subject == "" {
		subject = w.Kind // of a newer controller
	}
	state := "goes on"
	if w.Waiting {
		state = "waits"
	}
	if w.WaitMs > 0 {
		state += " another " + admin.RoundedDuration(max(time.Duration(w.WaitMs)*time.Millisecond, time.Second))
	}
	if w.Count > 0 {
		state += fmt.Sprintf(" for %s (%s)", admin.Quantity(w.Count, "partition"), abbreviateOf(w.Partitions, w.Count))
	}
	return fmt.Sprintf("%s %s: %s", subject, state, w.Reason)
}

// abbreviateOf is Abbreviate for a list that may have only the first of total names.
func abbreviateOf(names []string, total int) string {
	if len(names) == total {
		return admin.Abbreviate(names)
	}
	shown, _, _ := strings.Cut(admin.Abbreviate(names), " and ")
	return shown + " and more"
}

func secondsLeft(w protocol.PlannedWork) *float64 {
	if w.WaitMs == 0 {
		return nil
	}
	return new(float64(w.WaitMs) / 1000)
}

// continueMessage adds the sentence about w to a finding.
func continueMessage(f *admin.Finding, w protocol.PlannedWork) {
	sentence := describeWork(w)
	f.Message += ". " + strings.ToUpper(sentence[:1]) + sentence[1:]
}

// withPlannedWork adds the reasons of work to the findings that report it, and findings for the rest.
// Problems come before notices.
func withPlannedWork(findings []admin.Finding, work []protocol.PlannedWork) []admin.Finding {
	find := func(kind string, node int32) int {
		return slices.IndexFunc(findings, func(f admin.Finding) bool { return f.Kind == kind && f.Node == node })
	}
	copying := func(f admin.Finding) bool { return f.Kind == admin.KindCopying && !f.Notice }
	reportedAs := map[string]string{
		protocol.WorkDecommission: admin.KindDecommissioned, protocol.WorkRebuild: admin.KindDown,
		protocol.WorkVoters: admin.KindVotersChanging, protocol.WorkGrowth: admin.KindGrowing,
		protocol.WorkDrain: admin.KindDrained,
	}
	for _, w := range work {
		at := find(reportedAs[w.Kind], w.Node)
		if at < 0 && w.Kind == protocol.WorkDecommission {
			at = find(admin.KindDown, w.Node) // the broker is no longer registered
		}
		if at < 0 && w.Kind == protocol.WorkDrain {
			at = find(admin.KindDecommissioned, w.Node)
		}
		if at < 0 && w.Kind == protocol.WorkGrowth {
			at, findings = len(findings), append(findings, admin.Finding{Kind: admin.KindGrowing, Node: -1,
				Message: "topics that were created on fewer brokers do not have all their replicas yet, " +
					"so do not stop a node or replace a disk"})
		}
		f := admin.Finding{
			Kind: admin.KindWaiting, Node: w.Node, Partitions: w.Partitions, SecondsLeft: secondsLeft(w),
			Message: describeWork(w),
		}
		switch {
		case at >= 0:
			continueMessage(&findings[at], w)
			if w.Kind == protocol.WorkGrowth {
				findings[at].Partitions = append(findings[at].Partitions, w.Partitions...)
			}
		case w.Kind == protocol.WorkLeaders || w.Kind == protocol.WorkBalance:
			if f.Notice = true; w.Waiting {
				findings = append(findings, f)
			}
		case w.Waiting || !slices.ContainsFunc(findings, copying):
			findings = append(findings, f)
		}
	}
	notices := slices.DeleteFunc(slices.Clone(findings), func(f admin.Finding) bool { return !f.Notice })
	return append(slices.DeleteFunc(findings, func(f admin.Finding) bool { return f.Notice }), notices...)
}

// balancedPartitions returns the names of the partitions that the controller moves only for load.
func balancedPartitions(work []protocol.PlannedWork) map[string]bool {
	names := map[string]bool{}
	for _, w := range work {
		for _, name := range w.Partitions {
			names[name] = names[name] || w.Kind == protocol.WorkBalance
		}
	}
	return names
}

// watchInterval is the pause between two questions of WatchWork.
const watchInterval = 2 * time.Second

// WatchWork tells the user of a waiting command what the controller's work of the given kinds is
// waiting for, until ctx ends. It explains each reason once, when it has lasted for two questions.
func WatchWork(ctx context.Context, r kmsg.Requestor, explain func(string), kinds ...string) {
	seen := map[string]int{} // in how many answers in a row
	for retry.Sleep(ctx, watchInterval) {
		sentences := currentReasons(ctx, r, kinds)
		before := seen
		seen = map[string]int{}
		for _, s := range sentences {
			if seen[s.reason] > 0 || ctx.Err() != nil {
				continue
			}
			if seen[s.reason] = before[s.reason] + 1; seen[s.reason] == 2 {
				explain(s.text)
			}
		}
	}
}

// explanation is a sentence, and the part of it that stays the same while counts and times change.
type explanation struct{ reason, text string }

func currentReasons(ctx context.Context, r kmsg.Requestor, kinds []string) (all []explanation) {
	ctx, cancel := context.WithTimeout(ctx, firstRoundTimeout)
	defer cancel()
	q, err := describeQuorum(ctx, r)
	var work []protocol.PlannedWork
	if err == nil {
		work, err = q.plannedWork()
	}
	if err != nil {
		return []explanation{{"no answer", fmt.Sprintf(
			"the active controller, which does this work, gives no answer (%v); see `ottla cluster health`", err)}}
	}
	for _, w := range work {
		// Work without partitions is the controller's own balancing, for which no command waits.
		if slices.Contains(kinds, w.Kind) && w.Count > 0 {
			all = append(all, explanation{w.Reason, describeWork(w)})
		}
	}
	return all
}
