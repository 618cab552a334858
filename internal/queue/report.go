package queue

import (
	"bytes"
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"ottla/controller/image"
	"ottla/group/share/state"
	"ottla/internal/base/phrase"
	"ottla/internal/feature"
	"ottla/internal/meta/report"
	"ottla/internal/queue/retention"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/sharestatus"
)

// viewer tells which names a report may show.
type viewer feature.DescribeCheck

// shown returns a name, or "" if the caller may not describe it.
func (v viewer) shown(of protocol.ResourceType, name string) string {
	if v(protocol.Resource{Type: of, Name: name}) {
		return name
	}
	return ""
}

// masked replaces the group and the topic if the caller may not describe them.
func (v viewer) masked(f report.DeadLetterFailure) report.DeadLetterFailure {
	f.Group = cmp.Or(v.shown(protocol.ResourceGroup, f.Group), "(hidden)")
	f.Topic = cmp.Or(v.shown(protocol.ResourceTopic, f.Topic), "(hidden)")
	return f
}

func (q *Queues) report(to *report.Node, img *image.Image, mayDescribe feature.DescribeCheck) {
	img = img.Live()
	v := viewer(mayDescribe)
	to.DeadLetterFailures = deadLetterFailures(q.DeadLetters.AllStalled(), img, v)
	to.QueueProblems, to.NarrowedQueues = problems(img, q.Trimmer.Blockages(), v), q.narrowed.report(v)
	to.HeldQueues = q.held(img, v)
	to.Risks = append(to.Risks, q.retentionWaits(img, v)...)
	if !hasPush(img) {
		return
	}
	if err := q.Origin.Check(); err != nil {
		to.PushHeld = err.Error()
	} else if q.Origin.MissesCopies() {
		to.Risks = append(to.Risks, report.Risk{Kind: "push_unguarded", Message: "cannot tell its disk from a copy, so a " +
			"restored snapshot would push records again. Let the endpoints skip repeats by Ottla-Record-Id, and " +
			"rehearse restores where they cannot be reached"})
	}
}

// retentionWaits names the queues for which partitions that this broker leads keep records beyond retention.ms,
// although the oldest job is due and no consumer takes it.
func (q *Queues) retentionWaits(img *image.Image, v viewer) []report.Risk {
	var groups []string
	for _, id := range q.Expiry.Checked() {
		w, t := q.Expiry.Wait(id), img.TopicByID(id.ID)
		if w.Offsets == 0 || t == nil || t.Partitions[id.Partition].Leader != q.ID {
			continue
		}
		if w.Reason == sharestatus.KeptNotStarted || q.Shares.Untaken(w.Group, id) {
			groups = append(groups, cmp.Or(protocol.Printable(v.shown(protocol.ResourceGroup, w.Group)), "(hidden)"))
		}
	}
	if len(groups) == 0 {
		return nil
	}
	slices.Sort(groups)
	return []report.Risk{{Kind: "queue_keeps_records", Message: "keeps records beyond retention.ms for queue " +
		phrase.Abbreviate(slices.Compact(groups)) + ", whose due jobs no consumer takes. Start a consumer, or delete " +
		"a queue that is no longer used"}}
}

// deadLetterFailures gives a cause, which may name the group and both topics, only to a caller who may describe them.
func deadLetterFailures(stalled map[state.Key]string, img *image.Image, v viewer) (all []report.DeadLetterFailure) {
	for _, f := range byGroupAndTopic(stalled, img) {
		shown := v.masked(f)
		target := strings.TrimSpace(img.Config(config.Group, f.Group)["errors.deadletterqueue.topic.name"])
		if shown.Group != f.Group || shown.Topic != f.Topic || v.shown(protocol.ResourceTopic, target) != target {
			shown.Cause = "the broker's log has the cause"
		}
		all = append(all, shown)
	}
	return all
}

// problems finds the share groups that wait for an operator because of a user's rights.
func problems(img *image.Image, blockages []retention.Blockage, v viewer) (all []report.QueueProblem) {
	orphans := img.OrphanedQueues()
	for _, q := range orphans[:min(len(orphans), report.MaxQueueProblems)] {
		all = append(all, report.QueueProblem{Group: v.shown(protocol.ResourceGroup, q.Group), Cause: q.Cause.Error()})
	}
	for _, b := range blockages[:min(len(blockages), report.MaxQueueProblems)] {
		all = append(all, report.QueueProblem{
			Group: v.shown(protocol.ResourceGroup, b.Group), Topic: v.shown(protocol.ResourceTopic, b.Topic), Kept: b.Reason,
		})
	}
	return all
}

// held lists the share partitions of this broker in which some records keep others from being delivered.
func (q *Queues) held(img *image.Image, v viewer) (all []report.HeldQueue) {
	byCause := map[string]map[state.Key]string{}
	for key, c := range q.Shares.Counts() {
		cause := string(c.Hold)
		if c.Ready > 0 && q.Pusher.Throttled(key.Group) {
			cause = report.HeldByPush
		}
		if cause == "" {
			continue
		}
		if byCause[cause] == nil {
			byCause[cause] = map[state.Key]string{}
		}
		byCause[cause][key] = cause
	}
	for _, cause := range []string{report.HeldByRetries, report.HeldByLeases, report.HeldByOldest, report.HeldByPush} {
		for _, partitions := range byGroupAndTopic(byCause[cause], img) {
			all = append(all, report.HeldQueue(v.masked(partitions)))
		}
	}
	return all
}

// byGroupAndTopic groups the stalled share partitions by group and topic.
func byGroupAndTopic(stalled map[state.Key]string, img *image.Image) (all []report.DeadLetterFailure) {
	for _, key := range slices.SortedFunc(maps.Keys(stalled), func(a, b state.Key) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), bytes.Compare(a.TopicID[:], b.TopicID[:]),
			cmp.Compare(a.Partition, b.Partition))
	}) {
		t := img.TopicByID(key.TopicID)
		if t == nil {
			continue
		}
		if last := len(all) - 1; last < 0 || all[last].Group != key.Group || all[last].Topic != t.Name {
			all = append(all, report.DeadLetterFailure{Group: key.Group, Topic: t.Name, Cause: stalled[key]})
		}
		f := &all[len(all)-1]
		f.Partitions = append(f.Partitions, key.Partition)
	}
	return all
}

// narrowedQueues finds the FIFO queues of report.Node.NarrowedQueues. The controller refuses a second partition for the
// topic of a FIFO queue's own name, but it does not know which other topics a share group consumes.
type narrowedQueues struct {
	mu    sync.Mutex
	names []string
}

// find replaces the names, given the share partitions that this broker leads.
func (q *narrowedQueues) find(img *image.Image, led iter.Seq[state.Key]) {
	var names []string
	for key := range led {
		if key.Partition != 0 || !config.DeduplicatesWholeQueue(key.Group, img.Config(config.Group, key.Group)) {
			continue
		}
		if t := img.TopicByID(key.TopicID); t != nil && len(t.Partitions) > 1 {
			names = append(names, key.Group)
		}
	}
	slices.Sort(names)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.names = names[:min(len(names), report.MaxQueueProblems)]
}

func (q *narrowedQueues) report(v viewer) []string {
	q.mu.Lock()
	names := slices.Clone(q.names)
	q.mu.Unlock()
	for i, name := range names {
		names[i] = v.shown(protocol.ResourceGroup, name)
	}
	return names
}
