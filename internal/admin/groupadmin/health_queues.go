package groupadmin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/admin"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

// Kinds of Finding about queues that wait for an operator.
const (
	KindPushHeld         = "push_held"         // a broker runs on a copy of its files, and so pushes nothing
	KindQueueNarrowed    = "queue_narrowed"    // partitions keep a FIFO queue from finding duplicates in the whole queue
	KindQueueOrphaned    = "queue_orphaned"    // the user who set a queue's push URL, filter or dead letters is deleted
	KindRetentionBlocked = "retention_blocked" // a share group without the right to read a topic keeps all its records
)

// QueueProblems reports each problem once, however many brokers know it.
func QueueProblems(nodes []admin.NodeReport) (findings []admin.Finding) {
	var seen []report.QueueProblem
	var narrowed []string
	for _, n := range nodes {
		if n.Report == nil {
			continue
		}
		if held := n.Report.PushHeld; held != "" {
			findings = append(findings, admin.Finding{Kind: KindPushHeld, Node: n.ID,
				Message: fmt.Sprintf("node %d pushes no records, because %s", n.ID, held)})
		}
		for _, name := range n.Report.NarrowedQueues {
			if !slices.Contains(narrowed, name) {
				narrowed = append(narrowed, name)
				findings = append(findings, describeNarrowedQueue(name))
			}
		}
		for _, p := range n.Report.QueueProblems {
			if !slices.Contains(seen, p) {
				seen, findings = append(seen, p), append(findings, describeQueueProblem(p))
			}
		}
	}
	return findings
}

const undescribable = "(which you may not describe)"

// describeNarrowedQueue returns a notice, so that such a queue does not stop a rolling upgrade.
func describeNarrowedQueue(name string) admin.Finding {
	return admin.Finding{Kind: KindQueueNarrowed, Node: -1, Notice: true, Message: fmt.Sprintf(
		"FIFO queue %s finds duplicates only within a message group, because its topic has several partitions. To accept "+
			"that, set its group config ottla.sqs.deduplication.scope to messageGroup. Otherwise drain the queue, "+
			"delete it, and create it on a topic with one partition",
		cmp.Or(protocol.Printable(name), undescribable))}
}

func describeQueueProblem(p report.QueueProblem) admin.Finding {
	group := protocol.Printable(p.Group)
	if p.Cause != "" {
		return admin.Finding{Kind: KindQueueOrphaned, Node: -1,
			Message: fmt.Sprintf("records of queue %s wait, because %s", cmp.Or(group, undescribable), p.Cause)}
	}
	why, advice := new(Queue).wordRetention(p.Kept, group)
	return admin.Finding{Kind: KindRetentionBlocked, Node: -1, Message: fmt.Sprintf(
		"topic %s deletes no finished records %s. %s", cmp.Or(p.Topic, undescribable), why, strings.TrimSuffix(advice, "."))}
}
