package queue

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"ottla/controller/image"
	"ottla/group/share/state"
	"ottla/internal/base/phrase"
	"ottla/internal/feature"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/queue/retention"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/sharestatus"
)

// maxProblems bounds the findings of each kind that is about single queues.
const maxProblems = 20

// What a message has in place of a name that the caller may not describe.
const (
	hidden        = "(hidden)"
	undescribable = "(which you may not describe)"
)

// viewer tells which names a finding may show.
type viewer feature.DescribeCheck

// shown returns a name, or "" if the caller may not describe it.
func (v viewer) shown(of protocol.ResourceType, name string) string {
	if v(protocol.Resource{Type: of, Name: name}) {
		return name
	}
	return ""
}

// findings is feature.Feature.Findings.
func (q *Queues) findings(_ context.Context, _ bool, mayDescribe feature.DescribeCheck) []finding.Raised {
	id, img, v := int32(q.ID), q.LiveImage(), viewer(mayDescribe)
	return slices.Concat(deadLetterFailures(id, q.DeadLetters.AllStalled(), img, v), q.held(img, v),
		q.pushProblems(img), q.narrowed.findings(v), deniedQueues(img, q.Trimmer.Blockages(), v),
		q.retentionWaits(img, v))
}

func (q *Queues) pushProblems(img *image.Image) []finding.Raised {
	if !hasPush(img) {
		return nil
	}
	id := int32(q.ID)
	if err := q.Origin.Check(); err != nil {
		return []finding.Raised{finding.PushHeld.At(id, "node %d pushes no records, because %v", id, err)}
	}
	if !q.Origin.MissesCopies() {
		return nil
	}
	f := finding.PushUnguarded.At(id,
		"node %d cannot tell its disk from a copy, so a restored snapshot would push records again", id)
	return []finding.Raised{f.Advise("%s, and rehearse restores where they cannot be reached", f.Advice)}
}

// retentionWaits names the queues for which partitions that this broker leads keep records beyond retention.ms,
// although the oldest job is due and no consumer takes it, or because its dead letters wait.
func (q *Queues) retentionWaits(img *image.Image, v viewer) (found []finding.Raised) {
	var jobs, letters []string
	for _, id := range q.Expiry.Checked() {
		w, t := q.Expiry.Wait(id), img.TopicByID(id.ID)
		if w.Offsets == 0 || t == nil || t.Partitions[id.Partition].Leader != q.ID {
			continue
		}
		queue, isRedrive := strings.CutPrefix(w.Group, protocol.RedrivePrefix)
		name := cmp.Or(protocol.Printable(v.shown(protocol.ResourceGroup, queue)), hidden)
		if isRedrive {
			letters = append(letters, name)
		} else if w.Reason == sharestatus.KeptNotStarted || q.Shares.Untaken(w.Group, id) {
			jobs = append(jobs, name)
		}
	}
	report := func(queues []string, whose, advice string) {
		if len(queues) > 0 {
			slices.Sort(queues)
			found = append(found, finding.QueueKeepsRecords.At(int32(q.ID), "node %d keeps records beyond retention.ms "+
				"for queue %s, whose %s", q.ID, phrase.Abbreviate(slices.Compact(queues)), whose).Advise("%s", advice))
		}
	}
	report(jobs, "due jobs no consumer takes", "Start a consumer, or delete a queue that is no longer used")
	report(letters, "dead letters wait", "Redrive or discard them, or set retention.ms on the dead-letter topic")
	return found
}

// deadLetterFailures gives a cause, which may name the group and both topics, only to a caller who may describe them.
func deadLetterFailures(id int32, stalled map[state.Key]string, img *image.Image, v viewer) (found []finding.Raised) {
	for _, s := range v.byGroupAndTopic(stalled, img) {
		target := strings.TrimSpace(img.Config(config.Group, s.group)["errors.deadletterqueue.topic.name"])
		if s.hasHiddenName || v.shown(protocol.ResourceTopic, target) != target {
			s.cause = "the broker's log has the cause"
		}
		found = append(found, finding.DeadLettersFailing.At(id, "node %d cannot write the dead letters of share "+
			"group %q for %s, and keeps the records until it can: %s",
			id, s.group, phrase.Abbreviate(s.partitions), strings.TrimSuffix(s.cause, ".")).
			On(s.partitions...).About(s.group).MildIf(img.CheckTeamHasSpace(img.Teams().OfTopic(target)) != nil))
	}
	return found
}

// deniedQueues finds the share groups that wait for an operator because of a user's rights.
func deniedQueues(img *image.Image, blockages []retention.Blockage, v viewer) (found []finding.Raised) {
	orphans := img.OrphanedQueues()
	for _, q := range orphans[:min(len(orphans), maxProblems)] {
		group := cmp.Or(protocol.Printable(v.shown(protocol.ResourceGroup, q.Group)), undescribable)
		found = append(found,
			finding.QueueOrphaned.At(finding.NoNode, "records of queue %s wait, because %v", group, q.Cause))
	}
	for _, b := range blockages[:min(len(blockages), maxProblems)] {
		group := v.shown(protocol.ResourceGroup, b.Group)
		topic := cmp.Or(v.shown(protocol.ResourceTopic, b.Topic), undescribable)
		why, advice := health.ExplainRetention(b.Reason, group, "")
		f := finding.RetentionBlocked.At(finding.NoNode, "topic %s deletes no finished records %s", topic, why)
		found = append(found, f.About(group).Advise("%s", strings.TrimSuffix(advice, ".")))
	}
	return found
}

// held finds the share partitions of this broker in which some records keep others from being delivered.
func (q *Queues) held(img *image.Image, v viewer) (found []finding.Raised) {
	causes := map[state.Key]string{}
	for key, c := range q.Shares.Counts() {
		if c.Ready > 0 && q.Pusher.Throttled(key.Group) {
			causes[key] = health.HeldByPush
		} else if c.Hold != "" {
			causes[key] = string(c.Hold)
		}
	}
	for _, cause := range []string{health.HeldByRetries, health.HeldByLeases, health.HeldByOldest, health.HeldByPush} {
		alike := maps.Clone(causes)
		maps.DeleteFunc(alike, func(_ state.Key, other string) bool { return other != cause })
		for _, s := range v.byGroupAndTopic(alike, img) {
			fact, advice := health.ExplainHold(s.group, cause, s.partitions)
			f := finding.QueueHeld.At(int32(q.ID), "%s", fact)
			found = append(found, f.On(s.partitions...).About(s.group).Advise("%s", advice))
		}
	}
	return found
}

// stall is the partitions of one topic in which a share group waits, with the names that the caller may see.
type stall struct {
	group         string
	partitions    []string
	cause         string // of the first partition
	hasHiddenName bool
}

// byGroupAndTopic takes the cause of each stalled share partition.
func (v viewer) byGroupAndTopic(causes map[state.Key]string, img *image.Image) (all []stall) {
	var previous state.Key
	for _, key := range slices.SortedFunc(maps.Keys(causes), func(a, b state.Key) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), bytes.Compare(a.TopicID[:], b.TopicID[:]),
			cmp.Compare(a.Partition, b.Partition))
	}) {
		t := img.TopicByID(key.TopicID)
		if t == nil {
			continue
		}
		group, topic := v.shown(protocol.ResourceGroup, key.Group), v.shown(protocol.ResourceTopic, t.Name)
		if len(all) == 0 || key.Group != previous.Group || key.TopicID != previous.TopicID {
			isHidden := group == "" || topic == ""
			all = append(all, stall{group: cmp.Or(group, hidden), cause: causes[key], hasHiddenName: isHidden})
		}
		last := &all[len(all)-1]
		last.partitions = append(last.partitions, phrase.PartitionName(cmp.Or(topic, hidden), key.Partition))
		previous = key
	}
	return all
}

// narrowedQueues finds the FIFO queues that are set to find duplicates in the whole queue, but whose topic has several
// partitions. The controller refuses a second partition for the topic of a FIFO queue's own name, but it does not know
// which other topics a share group consumes.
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
	q.names = names[:min(len(names), maxProblems)]
}

func (q *narrowedQueues) findings(v viewer) (found []finding.Raised) {
	q.mu.Lock()
	names := q.names
	q.mu.Unlock()
	for _, name := range names {
		shown := cmp.Or(protocol.Printable(v.shown(protocol.ResourceGroup, name)), undescribable)
		found = append(found, finding.QueueNarrowed.At(finding.NoNode, "FIFO queue %s finds duplicates only within a "+
			"message group, because its topic has several partitions", shown))
	}
	return found
}
