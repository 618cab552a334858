package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/base/remedy"
	"ottla/protocol/sharestatus"
)

// QueueQuestion narrows ExplainQueue to one record. Without Offset and Key it is about the whole queue.
type QueueQuestion struct {
	Topic     string // empty means all
	Partition *int32 // nil means all
	Offset    *int64
	Key       []byte // the oldest unfinished record with this key
}

// QueueFinding is one reason why records do or do not move, in whole sentences.
type QueueFinding struct {
	Problem  string          `json:"problem"`
	Advice   string          `json:"advice,omitempty"`
	Remedies []remedy.Remedy `json:"-"` // that Advice may show
}

func (f QueueFinding) equal(g QueueFinding) bool {
	return f.Problem == g.Problem && f.Advice == g.Advice
}

func newFinding(problem, advice string, args ...any) QueueFinding {
	m := remedy.Sprintf(advice, args...)
	return QueueFinding{problem, m.Text, m.Remedies}
}

// explainedPartitions is how many partitions get a finding about their oldest record.
const explainedPartitions = 5

// ExplainQueue says why a queue, an offset or a key is not moving, and what to do. It returns at least
// one finding, the most urgent first.
func ExplainQueue(ctx context.Context, cl *kgo.Client, name string, question QueueQuestion) ([]QueueFinding, error) {
	q, err := DescribeQueue(ctx, cl, name)
	if err != nil {
		return nil, err
	}
	if question.Topic != "" && !slices.Contains(q.Topics, question.Topic) {
		return nil, fmt.Errorf("queue %s does not consume topic %s", name, question.Topic)
	}
	q.Partitions = slices.DeleteFunc(q.Partitions, func(p QueuePartition) bool {
		return question.Topic != "" && p.Topic != question.Topic ||
			question.Partition != nil && p.Partition != *question.Partition
	})
	if question.Partition != nil && len(q.Partitions) == 0 {
		return nil, fmt.Errorf("queue %s has no partition %d", name, *question.Partition)
	}
	if question.Offset != nil || question.Key != nil {
		return q.explainRecord(ctx, cl, question)
	}
	if q.uncommitted, err = q.countUncommitted(ctx, cl); err != nil {
		q.Warnings = append(q.Warnings, err.Error())
	}
	findings, explained := q.findings(), 0
	for _, p := range q.Partitions {
		if s := p.Status; s.Delayed+s.Blocked+s.InFlight == 0 || explained == explainedPartitions {
			continue
		}
		explained++
		answers, err := askLeaders(ctx, cl, name, []string{p.Topic}, &p.Partition,
			sharestatus.Query{Offset: &p.Status.StartOffset})
		if err != nil {
			return nil, err
		}
		for _, a := range answers {
			if e := a.Status.Explanation; e != nil && e.State != sharestatus.Finished {
				findings = append(findings, q.recordFinding("The oldest unfinished record, offset", &a))
			}
		}
	}
	findings = append(findings, q.RetentionFindings()...)
	for _, line := range mirroradmin.ExplainMirrored(mirroradmin.MirroredAmong(ctx, cl, q.Topics)) {
		findings = append(findings, QueueFinding{Problem: line})
	}
	return findings, nil
}

func (q *Queue) explainRecord(ctx context.Context, cl *kgo.Client, question QueueQuestion) ([]QueueFinding, error) {
	if question.Key != nil && len(q.effective) > 0 && q.Configs["ottla.share.order"] != "key" {
		return nil, errors.New("only a queue with ottla.share.order=key tracks keys; ask about an offset instead")
	}
	answers, err := q.ask(ctx, cl, question)
	if err != nil {
		return nil, err
	}
	subject, absent := "Offset", "No partition has this offset yet."
	if question.Key != nil {
		subject, absent = "The key's oldest unfinished record, offset", "No unfinished record has this key."
	}
	var findings []QueueFinding
	for _, p := range answers {
		switch e := p.Status.Explanation; {
		case p.Error != "":
			findings = append(findings, unanswered(&p))
		case p.Status.StartOffset < 0:
			findings = append(findings, q.notStarted([]string{p.name()}))
		case p.Status.FilterError != "" && awaitsScan(&p, question):
			findings = append(findings, filterDenied(&p))
		case p.Status.LogError != "" && awaitsScan(&p, question):
			findings = append(findings, logUnreadable(&p))
		case e != nil && e.State != sharestatus.NotFound:
			findings = append(findings, q.recordFinding(subject, &p))
		case question.Key != nil && p.Status.Unscanned > 0:
			absent = "No unfinished record has this key, among those that the leaders have read so far."
		}
	}
	if len(findings) == 0 {
		findings = append(findings, QueueFinding{Problem: absent})
	}
	return slices.CompactFunc(findings, QueueFinding.equal), nil // all partitions of a topic have the same filter error
}

// awaitsScan reports whether the answer lies in records that the partition's leader has not read.
func awaitsScan(p *QueuePartition, question QueueQuestion) bool {
	if e := p.Status.Explanation; e != nil && e.State != sharestatus.NotFound {
		return e.State == sharestatus.Unscanned
	}
	return question.Key != nil && p.Status.Unscanned > 0
}

func (q *Queue) ask(ctx context.Context, cl *kgo.Client, question QueueQuestion) ([]QueuePartition, error) {
	topics := q.Topics
	if question.Topic != "" {
		topics = []string{question.Topic}
	}
	return askLeaders(ctx, cl, q.Name, topics, question.Partition,
		sharestatus.Query{Offset: question.Offset, Key: question.Key})
}

// UnblockQueue retries or gives up the failed record that the question names, and returns its partition
// with the record's explanation from before.
func UnblockQueue(ctx context.Context, cl *kgo.Client, name string, question QueueQuestion,
	retry bool) (*QueuePartition, error) {
	q, err := describeShareGroup(ctx, cl, name)
	if err != nil {
		return nil, err
	}
	answers, err := q.ask(ctx, cl, question)
	if err != nil {
		return nil, err
	}
	var failed []QueuePartition
	for _, p := range answers {
		if p.Error != "" {
			return nil, fmt.Errorf("cannot ask the leader of %s: %s. Nothing was changed", p.name(), p.Error)
		}
		if e := p.Status.Explanation; e != nil && e.State == sharestatus.Failed {
			failed = append(failed, p)
		}
	}
	if len(failed) == 0 {
		return nil, errors.New(`no such record has failed; "ottla queue explain" shows what it waits for`)
	}
	if len(failed) > 1 {
		return nil, fmt.Errorf("%s and %s both have such a record; name the topic and the partition",
			failed[0].name(), failed[1].name())
	}
	p := &failed[0]
	query := sharestatus.Query{Offset: &p.Status.Explanation.Offset, Unblock: sharestatus.Skip}
	if retry {
		query.Unblock = sharestatus.Retry
	}
	if answers, err = askLeaders(ctx, cl, name, []string{p.Topic}, &p.Partition, query); err != nil {
		return nil, err
	}
	for _, a := range answers {
		if a.Error != "" {
			return nil, fmt.Errorf("cannot unblock offset %d of %s: %s", *query.Offset, p.name(), a.Error)
		}
	}
	return p, nil
}

func (q *Queue) recordFinding(subject string, p *QueuePartition) QueueFinding {
	e := p.Status.Explanation
	f := QueueFinding{Problem: fmt.Sprintf("%s %d of %s: %s.", subject, e.Offset, p.name(),
		strings.TrimSuffix(e.Reason, "."))}
	if e.DeliveryCount > 0 {
		f.Problem += fmt.Sprintf(" It has been delivered %s.", admin.Quantity(e.DeliveryCount, "time"))
	}
	until := e.Until.UTC().Format(time.RFC3339)
	switch e.State {
	case sharestatus.Ready, sharestatus.Unscanned:
		if why, failing := pushFinding(p.Topic, p.Status.Push); failing {
			f.Advice = why.Problem
		} else if len(q.Members) == 0 && !q.ServesLeases() && p.Status.Push == nil {
			f.Advice = q.startConsumer(p.Topic)
		}
	case sharestatus.Delayed:
		f.Advice = "Nothing needs to be done: it is due at " + until + "."
		if e.Until.Year() >= 9999 { // which stands for any later time
			f.Advice = "Its delay never ends, so retention waits for ever. The group config ottla.share.delay.max.ms " +
				"shortens such delays."
		}
	case sharestatus.InFlight:
		holder := "member " + e.Member
		if at := slices.IndexFunc(q.Members, func(m QueueMember) bool { return m.ID == e.Member }); at >= 0 {
			holder = fmt.Sprintf("client %q on %s", q.Members[at].ClientID, strings.TrimPrefix(q.Members[at].Host, "/"))
		} else if e.Leased {
			holder = "its SQS worker or push endpoint"
			if e.Member != "" { // a new leader does not know it
				holder += " (" + e.Member + ")"
			}
		}
		f.Advice = fmt.Sprintf("If it stays there, look at %s. Unless renewed, the lock expires at %s.", holder, until)
	case sharestatus.Blocked:
		if e.BlockedBy != nil {
			f = newFinding(f.Problem, "To see what holds the key, %s.",
				remedy.ExplainRecord.On(q.Name, p.Topic, p.Partition, *e.BlockedBy))
		}
	case sharestatus.Failed:
		f = newFinding(f.Problem, "To let its key go on, %s.", remedy.Unblock.On(q.Name, p.Topic, p.Partition, e.Offset))
	case sharestatus.DeadLettering:
		f.Advice = p.Status.DeadLetterError
	}
	return f
}

func (q *Queue) startConsumer(topic string) string {
	group := admin.ShellQuote(q.Name)
	return fmt.Sprintf(`Start a share consumer with the group id %s, or try "ottla consume %s".`,
		group, admin.ShellName(topic, "--share --group", group))
}

func unanswered(p *QueuePartition) QueueFinding {
	return newFinding(fmt.Sprintf("The state of %s is not known: %s.", p.name(), strings.TrimSuffix(p.Error, ".")),
		`Use "ottla cluster health" to see whether the partition and __share_group_state are online.`)
}

func filterDenied(p *QueuePartition) QueueFinding {
	return newFinding(fmt.Sprintf("The filter cannot be applied, and the records wait: %s.", p.Status.FilterError),
		`Run "ottla queue create" again to take the filter over.`)
}

func logUnreadable(p *QueuePartition) QueueFinding {
	return newFinding(
		fmt.Sprintf("Some records of %s cannot be read, and the queue waits before them: %s.", p.name(),
			p.Status.LogError),
		`Use "ottla cluster health" to see whether another replica can repair the partition, why tiered `+
			"storage fails, or whether the broker lacks memory.")
}

func (q *Queue) notStarted(partitions []string) QueueFinding {
	f := QueueFinding{Problem: "No consumer has fetched from " + admin.Abbreviate(partitions) + " yet."}
	if q.effective[offsetResetConfig] == "latest" {
		f = newFinding(f.Problem, "The first fetch skips the records that are there. To get them, %s before it.",
			remedy.SetGroupConfig.On(q.Name, offsetResetConfig, "earliest"))
	}
	return f
}

// findings explains the queue's counts.
func (q *Queue) findings() []QueueFinding {
	findings := slices.Concat(q.PushFindings(), q.heldFindings(), q.partitionFindings())
	add := func(count int64, problem, advice string, args ...any) {
		if count > 0 {
			problem = fmt.Sprintf(problem, admin.Quantity(int(count), "record"))
			findings = append(findings, newFinding(problem, advice, args...))
		}
	}
	total := q.Total()
	add(total.LostToRetention, "Retention removed %s before delivery.", adviceOnLosses)
	if backlog := total.Ready + total.Unscanned; q.PushDestination() != "" {
		add(backlog, "Push has a backlog of %s.", "If it does not shrink although pushes succeed, raise --push-concurrency.")
	} else if len(q.Members) == 0 && !q.ServesLeases() && len(q.Topics) > 0 {
		add(backlog, "The queue has no consumers, and a backlog of %s.", "%s", q.startConsumer(q.Topics[0]))
	} else {
		add(backlog, "The consumers have a backlog of %s.",
			"If it does not shrink, check that they poll and acknowledge, or add more of them.")
	}
	add(total.Failed, "Keys are blocked by %s that failed.",
		`Resolve one with "ottla queue unblock", or give all of them up with %s.`, remedy.GiveUp.On(q.Name))
	add(total.Blocked-total.Failed, "Key order holds back %s.",
		`A key's records are delivered one at a time; "ottla queue explain --key" explains one key.`)
	add(total.Delayed, "A delay or a retry backoff holds back %s.", "")
	add(total.InFlight, "Consumers hold %s without having acknowledged yet.", "")
	add(q.uncommitted, "An open transaction holds back %s.", `"ottla txn list" shows the open transactions.`)
	add(total.DeadLettering, "Dead letters are still being written for %s.", "")
	if q.DeadLetters != nil {
		add(*q.DeadLetters, "The dead-letter topic holds %s.", "%s.", remedy.Redrive.On(q.Name, q.DeadLetterTopic))
	}
	add(total.MalformedHeaders, "A malformed ottla.* header was ignored in %s.",
		"Producers must write these values as decimal text, and priorities from 0 to 9.")
	for _, warning := range q.Warnings {
		findings = append(findings, QueueFinding{Problem: "This report is incomplete: " + warning + "."})
	}
	if len(findings) == 0 {
		findings = append(findings, QueueFinding{Problem: "Nothing is waiting: every record is finished."})
	}
	if to := q.PushDestination(); to != "" {
		findings = append(findings, QueueFinding{Problem: "The queue pushes its records to " + to + "."})
	}
	if filter := q.Configs["ottla.share.filter"]; filter != "" {
		findings = append(findings, QueueFinding{Problem: "The queue skips the records that do not match " + filter + "."})
	}
	return findings
}

// countUncommitted counts the offsets that the queue does not see yet, because a transaction before them is open.
func (q *Queue) countUncommitted(ctx context.Context, cl *kgo.Client) (n int64, _ error) {
	unanswered := slices.ContainsFunc(q.Partitions, func(p QueuePartition) bool { return p.Error != "" })
	if unanswered || len(q.Partitions) == 0 || q.effective["share.isolation.level"] != "read_committed" {
		return 0, nil
	}
	adm := kadm.NewClient(cl)
	ends, endErr := adm.ListEndOffsets(ctx, q.Topics...) // first, so that a running producer adds nothing
	stable, stableErr := adm.ListCommittedOffsets(ctx, q.Topics...)
	if err := cmp.Or(endErr, stableErr, ends.Error(), stable.Error()); err != nil {
		return 0, admin.Cannot("look for open transactions", err, "")
	}
	for _, p := range q.Partitions {
		n += max(0, ends[p.Topic][p.Partition].Offset-stable[p.Topic][p.Partition].Offset)
	}
	return n, nil
}

func (q *Queue) partitionFindings() (findings []QueueFinding) {
	var notStarted, atLimit []string
	reported := map[string]bool{} // many partitions fail for one reason
	lockLimit, err := strconv.ParseInt(q.effective["share.partition.max.record.locks"], 10, 64)
	for _, p := range q.Partitions {
		switch failure := p.Status.DeadLetterError; {
		case p.Error != "":
			if !reported[p.Error] {
				findings = append(findings, unanswered(&p))
			}
			reported[p.Error] = true
		case p.Status.FilterError != "":
			if !reported[p.Status.FilterError] {
				reported[p.Status.FilterError] = true
				findings = append(findings, filterDenied(&p))
			}
		case p.Status.LogError != "":
			findings = append(findings, logUnreadable(&p))
		case failure != "" && !reported[failure]:
			reported[failure] = true
			findings = append(findings, newFinding(
				fmt.Sprintf("The dead letters of %s cannot be written: %s.", p.name(), strings.TrimSuffix(failure, ".")),
				"The broker keeps them and tries again until the cause is removed."))
		case p.Status.StartOffset < 0:
			notStarted = append(notStarted, p.name())
		case err == nil && q.locksIn(&p) >= lockLimit:
			atLimit = append(atLimit, p.name())
		}
	}
	if len(atLimit) > 0 {
		findings = append(findings, newFinding(
			fmt.Sprintf("Consumers hold the limit of %d records in %s, so no more are delivered.",
				lockLimit, admin.Abbreviate(atLimit)),
			"Acknowledge sooner, or raise the group's share.partition.max.record.locks."))
	}
	if len(notStarted) > 0 {
		findings = append(findings, q.notStarted(notStarted))
	}
	if len(q.Partitions) == 0 {
		findings = append(findings, newFinding("The queue consumes no topic that exists.",
			"Check the topic names that its consumers subscribe to."))
	}
	return findings
}
