package groupadmin

import (
	"fmt"

	"ottla/internal/admin"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

// KindQueueHeld is the finding that failing or unfinished records keep a queue's other records waiting.
const KindQueueHeld = "queue_held"

// heldFinding explains a report.HeldQueue.Cause.
func heldFinding(group, cause string, partitions []string) QueueFinding {
	why, advice := "its leader has reached a limit", "Upgrade this program to see which."
	switch name := admin.ShellName(group); cause {
	case report.HeldByRetries:
		why = "too many records have failed and are not finished"
		advice = fmt.Sprintf(`Repair the consumer, or let failing records go sooner: lower --max-deliveries (in SQS, `+
			`maxReceiveCount) or --backoff with "ottla queue create %s", or use --on-failure continue.`, name)
	case report.HeldByLeases:
		why = "SQS workers or push hold as many records as the leader allows"
		advice = "Let the workers delete or release their messages, shorten the visibility timeout, or add partitions."
	case report.HeldByOldest:
		why = "the oldest unfinished record is share.partition.max.record.locks offsets behind"
		advice = fmt.Sprintf(`"ottla queue explain %s" names its consumer. Any queue feature lifts this limit, as in `+
			`"ottla config set %s ottla.share.delay.enable=true".`, name, admin.ShellName("group/"+group))
	case report.HeldByPush:
		why = "push has slowed down after many failures in a row"
		advice = fmt.Sprintf(`"ottla queue explain %s" shows the last one. Repair the endpoint, or let it answer 422 `+
			`to a bad record, which does not slow the queue.`, name)
	}
	return QueueFinding{
		fmt.Sprintf("New records of share group %q wait in %s, because %s.", group, admin.Abbreviate(partitions), why), advice,
	}
}

// HeldQueueFindings reports the queues whose new records wait at a limit of node id.
func HeldQueueFindings(id int32, r *report.Node) (findings []admin.Finding) {
	for _, held := range r.HeldQueues {
		var names []string
		for _, partition := range held.Partitions {
			names = append(names, protocol.TopicPartition{Topic: held.Topic, Partition: partition}.String())
		}
		f := heldFinding(held.Group, held.Cause, names)
		findings = append(findings, admin.Finding{
			Kind: KindQueueHeld, Node: id, Partitions: names, Message: f.Problem + " " + f.Advice,
		})
	}
	return findings
}

// heldFindings has one finding for each cause.
func (q *Queue) heldFindings() (findings []QueueFinding) {
	var held admin.Causes[string]
	for _, p := range q.Partitions {
		if cause := p.Status.HeldBy; cause != "" {
			held.Add(cause, p.name())
		}
	}
	for _, cause := range held.Order {
		findings = append(findings, heldFinding(q.Name, cause, held.Affected[cause]))
	}
	return findings
}
