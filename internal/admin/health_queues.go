package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/report"
	"ottla/protocol"
)

// Kinds of Finding about queues that wait for an operator.
const (
	KindPushHeld         = "push_held"         // a broker runs on a copy of its files, and so pushes nothing
	KindQueueOrphaned    = "queue_orphaned"    // the user who set a queue's push URL, filter or dead letters is deleted
	KindRetentionBlocked = "retention_blocked" // a share group without the right to read a topic keeps all its records
)

// queueProblems reports each problem once, however many brokers know it.
func queueProblems(nodes []NodeReport) (findings []Finding) {
	var seen []report.QueueProblem
	for _, n := range nodes {
		if n.Report == nil {
			continue
		}
		if held := n.Report.PushHeld; held != "" {
			findings = append(findings, Finding{Kind: KindPushHeld, Node: n.ID,
				Message: fmt.Sprintf("node %d pushes no records, because %s", n.ID, held)})
		}
		for _, p := range n.Report.QueueProblems {
			if !slices.Contains(seen, p) {
				seen, findings = append(seen, p), append(findings, describeQueueProblem(p))
			}
		}
	}
	return findings
}

func describeQueueProblem(p report.QueueProblem) Finding {
	const hidden = "(which you may not describe)"
	group := protocol.Printable(p.Group)
	if p.Cause != "" {
		return Finding{Kind: KindQueueOrphaned, Node: -1,
			Message: fmt.Sprintf("records of queue %s wait, because %s", cmp.Or(group, hidden), p.Cause)}
	}
	why, advice := new(Queue).wordRetention(p.Kept, group)
	return Finding{Kind: KindRetentionBlocked, Node: -1, Message: fmt.Sprintf(
		"topic %s deletes no finished records %s. %s", cmp.Or(p.Topic, hidden), why, strings.TrimSuffix(advice, "."))}
}
