package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
	"ottla/protocol"
)

// plannedWork returns what the active controller has yet to do.
func (c *Cluster) plannedWork() []protocol.PlannedWork {
	if c.Quorum == nil {
		return nil
	}
	return c.Quorum.Work
}

// reportedAs has, for each kind of work, the kinds of finding that may be about it already.
var reportedAs = map[string][]finding.Kind{
	protocol.WorkDecommission: {finding.Decommissioned, finding.Down}, // down: the broker is no longer registered
	protocol.WorkRebuild:      {finding.Down},
	protocol.WorkVoters:       {finding.VotersChanging},
	protocol.WorkGrowth:       {finding.Growing},
	protocol.WorkDrain:        {finding.Drained, finding.Decommissioned},
}

func indexOfWork(found []finding.Raised, w protocol.PlannedWork) int {
	for _, kind := range reportedAs[w.Kind] {
		if at := slices.IndexFunc(found, func(f finding.Raised) bool { return f.Kind == kind && f.Node == w.Node }); at >= 0 {
			return at
		}
	}
	return -1
}

// withPlannedWork adds the reasons of work to the findings that report it, and findings for the rest.
func withPlannedWork(found []finding.Raised, work []protocol.PlannedWork) []finding.Raised {
	isCopying := func(f finding.Raised) bool { return f.Kind == finding.Copying && !f.Passes }
	for _, w := range work {
		at := indexOfWork(found, w)
		if at < 0 && w.Kind == protocol.WorkGrowth {
			at = len(found)
			found = append(found, finding.Growing.At(finding.NoNode,
				"topics that were created on fewer brokers do not have all their replicas yet"))
		}
		sentence := DescribeWork(w)
		isOptional := w.Kind == protocol.WorkLeaders || w.Kind == protocol.WorkBalance
		switch {
		case at >= 0:
			found[at].Advice += ". " + strings.ToUpper(sentence[:1]) + sentence[1:]
			if w.Kind == protocol.WorkGrowth {
				found[at].Partitions = append(found[at].Partitions, w.Partitions...)
			}
		case w.Waiting || (!isOptional && !slices.ContainsFunc(found, isCopying)):
			f := finding.Waiting.At(w.Node, "%s", sentence).On(w.Partitions...).MildIf(isOptional)
			f.SecondsLeft = secondsLeft(w)
			found = append(found, f)
		}
	}
	return found
}

// DescribeWork returns one sentence, without its full stop.
func DescribeWork(w protocol.PlannedWork) string {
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
		state += " another " + phrase.RoundedDuration(max(time.Duration(w.WaitMs)*time.Millisecond, time.Second))
	}
	if w.Count > 0 {
		state += fmt.Sprintf(" for %s (%s)", phrase.Quantity(w.Count, "partition"), phrase.AbbreviateOf(w.Partitions, w.Count))
	}
	return fmt.Sprintf("%s %s: %s", subject, state, w.Reason)
}

func secondsLeft(w protocol.PlannedWork) *float64 {
	if w.WaitMs == 0 {
		return nil
	}
	return new(float64(w.WaitMs) / 1000)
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
