package health

import (
	"fmt"
	"strings"

	"ottla/internal/base/phrase"
	"ottla/internal/base/remedy"
	"ottla/protocol"
	"ottla/protocol/sharestatus"
)

// The causes for which a share group's records wait because of other records. The first three are the values of
// sharestatus.Partition.HeldBy.
const (
	HeldByRetries = "retries" // the limit of records that have failed and are not finished
	HeldByLeases  = "leases"  // the limit of records that SQS workers and push hold
	HeldByOldest  = "window"  // Kafka's limit on the distance from the oldest unfinished record
	HeldByPush    = "push"    // push has slowed down after failures
)

// ExplainHold explains one of those causes.
func ExplainHold(group, cause string, partitions []string) (fact, advice string) {
	why, advice := "its leader has reached a limit", "Upgrade this program to see which."
	switch name, explain := phrase.ShellName(group), remedy.ExplainQueue.On(group); cause {
	case HeldByRetries:
		why = "too many records have failed and are not finished"
		advice = fmt.Sprintf(`Repair the consumer, or let failing records go sooner: lower --max-deliveries (in SQS, `+
			`maxReceiveCount) or --backoff with "ottla queue create %s", or use --on-failure continue.`, name)
	case HeldByLeases:
		why = "SQS workers or push hold as many records as the leader allows"
		advice = "Let the workers delete or release their messages, shorten the visibility timeout, or add partitions."
	case HeldByOldest:
		why = "the oldest unfinished record is share.partition.max.record.locks offsets behind"
		advice = fmt.Sprintf(`Use %s to see its consumer. Any queue feature lifts this limit, `+
			`as in "ottla config set %s ottla.share.delay.enable=true".`, explain, phrase.ShellQuote("group/"+group))
	case HeldByPush:
		why = "push has slowed down after many failures in a row"
		advice = fmt.Sprintf(`Use %s to see the last one. Repair the endpoint, or let it `+
			`answer 422 to a bad record, which does not slow the queue.`, explain)
	}
	return fmt.Sprintf("New records of share group %q wait in %s, because %s",
		group, phrase.Abbreviate(partitions), why), advice
}

// ExplainRetention says why a group keeps records. subject is the queue that the reader has asked about, if any.
func ExplainRetention(reason, group, subject string) (why, advice string) {
	holder := "queue " + protocol.Printable(group)
	if queue, redrive := strings.CutPrefix(group, protocol.RedrivePrefix); redrive {
		holder, advice = "the redrive of queue "+protocol.Printable(queue), "Redrive or discard its dead letters."
	} else if group == "" {
		holder = "a queue that you may not describe"
	} else if group != subject {
		advice = fmt.Sprintf("See %s, or delete that queue if it is not needed.", remedy.ExplainQueue.On(group))
	}
	switch reason {
	case sharestatus.KeptUntilCheck:
		return "until the next check for finished ones", ""
	case sharestatus.KeptUnfinished:
		return "because " + holder + " has not finished the oldest", advice
	case sharestatus.KeptNotStarted:
		return "because " + holder + " has no position there yet", advice
	case sharestatus.KeptForLetters:
		return "because the dead letters of " + holder + " hold only positions",
			"Redrive the letters that you need, and then set errors.deadletterqueue.copy.record.enable=true on that queue."
	case sharestatus.KeptForDeduplication:
		return "because " + holder + " needs the last 5 minutes for deduplication", ""
	case sharestatus.KeptInTransaction:
		return "because a transaction is open", `"ottla txn list" shows the transactions.`
	case sharestatus.KeptForTable:
		return "because its Iceberg table does not have the oldest yet", `"ottla storage status" shows the table's lag.`
	case sharestatus.KeptDenied:
		return "because the user who configured " + holder + " lacks Read on the topic, has been deleted, or is not known",
			`Delete that queue if you do not know it. To delete the records that it has finished, run ` +
				`"ottla queue create" for it again as a user who has Read.`
	case sharestatus.KeptWithoutConsumer:
		return "because " + holder + " has no position there, and no ACL lets a user consume the topic in it",
			`Delete that queue if you do not know it, or give its consumers Read on the group and the topic.`
	case sharestatus.KeptWithoutQueue:
		return "because none of its share groups is a queue", `"ottla queue create" makes a share group a queue.`
	}
	return "because the leader cannot find out what is finished", `If that lasts, see "ottla cluster health".`
}
