package groupadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/nullable"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/sharestatus"
)

// maxHandledRanges leaves room for concurrent callers below what a leader lists.
const maxHandledRanges = sharestatus.MaxFinished / 2

// letterSpan is the part of a partition of the dead-letter topic that has pending letters: the offsets
// in [start, end) that are not in handled.
type letterSpan struct {
	queue      *Queue
	partition  int32
	start, end int64
	handled    []sharestatus.Range // ascending
	consumed   sharestatus.Range   // before start, not yet marked: a predecessor's, or a dead-letter queue finished it
	stored     bool                // the redrive's group has a valid start offset in the partition
	marked     bool                // the leader has accepted a mark from this caller
}

func (s *letterSpan) name() string { return admin.PartitionName(s.queue.DeadLetterTopic, s.partition) }

func (s *letterSpan) group() string { return protocol.RedrivePrefix + s.queue.Name }

func (s *letterSpan) count() int64 {
	n := s.end - s.start
	for _, r := range s.handled {
		n -= max(0, min(r.To, s.end)-max(r.From, s.start))
	}
	return n
}

func (s *letterSpan) isPending(offset int64) bool { return offset < s.end && s.isUnmarked(offset) }

// isUnmarked also holds for a letter that was written after the span was found.
func (s *letterSpan) isUnmarked(offset int64) bool {
	i := sort.Search(len(s.handled), func(i int) bool { return s.handled[i].To > offset })
	return offset >= s.start && (i == len(s.handled) || s.handled[i].From > offset)
}

// pendingAmong returns ascending offsets, each once.
func (s *letterSpan) pendingAmong(chosen []LetterID) (offsets []int64) {
	for _, id := range chosen {
		if id.Partition == s.partition && s.isPending(id.Offset) {
			offsets = append(offsets, id.Offset)
		}
	}
	slices.Sort(offsets)
	return slices.Compact(offsets)
}

func pendingLetters(ctx context.Context, cl *kgo.Client, q *Queue) ([]*letterSpan, error) {
	adm, topic := kadm.NewClient(cl), q.DeadLetterTopic
	starts, err := adm.ListStartOffsets(ctx, topic)
	if err = cmp.Or(err, starts.Error()); err != nil {
		return nil, admin.ToDescribe.Topic(topic).Cannot("list the offsets of dead-letter topic", err, "")
	}
	ends, err := adm.ListEndOffsets(ctx, topic)
	if err = cmp.Or(err, ends.Error()); err != nil {
		return nil, admin.ToDescribe.Topic(topic).Cannot("list the offsets of dead-letter topic", err, "")
	}
	progress, err := redriveProgress(ctx, cl, q, nil)
	if err != nil {
		return nil, err
	}
	consumed, err := deadLetterQueueOffsets(ctx, cl, q)
	if err != nil {
		return nil, err
	}
	inherited, err := predecessorEnds(ctx, cl, config.PredecessorOf(q.Configs), topic)
	if err != nil {
		return nil, err
	}
	var spans []*letterSpan
	for p, end := range ends[topic] {
		s := &letterSpan{queue: q, partition: p, start: starts[topic][p].Offset, end: end.Offset}
		if status, ok := progress[p]; ok {
			s.update(status)
		}
		if next := max(consumed[topic][p].StartOffset, inherited[p]); next > s.start {
			s.consumed, s.start = sharestatus.Range{From: s.start, To: next}, next
		}
		if s.start < s.end {
			spans = append(spans, s)
		}
	}
	admin.Sort(spans, func(a, b *letterSpan) int { return cmp.Compare(a.partition, b.partition) })
	return spans, nil
}

// deadLetterQueueOffsets returns the offsets of the queue that a RedrivePolicy names, if any. The letters before
// them were deleted or moved through that queue, or have expired in it.
func deadLetterQueueOffsets(ctx context.Context, cl *kgo.Client, q *Queue) (kadm.ShareOffsets, error) {
	target := config.RedriveTarget(config.Values{Override: q.Configs})
	if target == "" {
		return nil, nil
	}
	return retrying(ctx, func() (kadm.ShareOffsets, error) {
		offsets, err := shareOffsets(ctx, cl, target)
		return offsets, cmp.Or(err, admin.ToDescribe.Group(target).Cannot("read the position of dead-letter queue",
			offsets.Error(), ""))
	})
}

func (s *letterSpan) update(status sharestatus.Partition) {
	s.start, s.stored = max(s.start, status.StartOffset), true
	s.handled = nullable.Or(status.Finished, s.handled)
}

// redriveProgress returns the state of the redrive's group in the partitions in which it has one; only is
// as for askLeaders. It asks the leaders, because they rewind the state if the topic has lost records.
func redriveProgress(
	ctx context.Context, cl *kgo.Client, q *Queue, only *int32,
) (map[int32]sharestatus.Partition, error) {
	const what = "read the position of the last redrive"
	group := protocol.RedrivePrefix + q.Name
	stored, err := retrying(ctx, func() (kadm.ShareOffsets, error) {
		offsets, err := shareOffsets(ctx, cl, group)
		return offsets, cmp.Or(err, admin.Cannot(what, offsets.Error(), ""))
	})
	if err != nil || len(stored[q.DeadLetterTopic]) == 0 {
		return nil, err
	}
	answers, err := askLeaders(ctx, cl, group, []string{q.DeadLetterTopic}, only, sharestatus.Query{ListFinished: true})
	if err != nil {
		return nil, err
	}
	progress := map[int32]sharestatus.Partition{}
	for _, a := range answers {
		if a.Error != "" {
			return nil, fmt.Errorf("cannot %s in %s: %s", what, a.name(), a.Error)
		}
		// A position beyond the end is one that no leader could check. Starting again may repeat
		// letters, where keeping it would pass over new ones.
		if a.Status.StartOffset >= 0 && a.Status.StartOffset <= a.Status.EndOffset {
			progress[a.Partition] = a.Status
		}
	}
	return progress, nil
}

// checkSingle fails if the letter at an offset could not be marked by itself.
func (s *letterSpan) checkSingle(ctx context.Context, cl *kgo.Client, offset int64) error {
	switch {
	case offset > s.start && len(s.handled) >= maxHandledRanges:
		return fmt.Errorf("partition %s has %d separate runs of handled dead letters, which is the limit; "+
			"redrive its oldest letters first", s.name(), len(s.handled))
	case s.marked:
		return nil
	}
	return s.markHandled(ctx, cl, sharestatus.Range{From: offset, To: offset})
}

// markHandled durably marks a range of offsets. An empty range checks that the caller may do so.
func (s *letterSpan) markHandled(ctx context.Context, cl *kgo.Client, r sharestatus.Range) error {
	if r.From == s.consumed.To { // so that the marks have no gap
		r.From = s.consumed.From
	}
	_, err := s.change(ctx, cl, sharestatus.Query{Finish: &r})
	return err
}

// change sends a query that marks or claims letters, and takes the marks from the answer.
func (s *letterSpan) change(ctx context.Context, cl *kgo.Client, q sharestatus.Query) (sharestatus.Partition, error) {
	if err := s.initialize(ctx, cl); err != nil {
		return sharestatus.Partition{}, err
	}
	q.Finish, q.ListFinished = cmp.Or(q.Finish, &s.consumed), true
	status, err := s.ask(ctx, cl, q)
	if err == nil && status.Finished == nil { // without the marks, the next redrive would send the letters again
		return status, fmt.Errorf("the leader of %s has not marked the dead letters: the redrive's group was deleted "+
			"meanwhile, or the broker runs a release before 1.0", s.name())
	}
	if err == nil {
		s.marked = true
		s.update(status)
	}
	return status, admin.ToRead.Group(s.group()).Cannot("set the offsets of share group", err, "")
}

// initialize gives the redrive's group a start offset, unless another caller has done so meanwhile.
func (s *letterSpan) initialize(ctx context.Context, cl *kgo.Client) error {
	if s.stored {
		return nil
	}
	topic := s.queue.DeadLetterTopic
	start := kadm.ListedOffsets{topic: {s.partition: {Offset: s.start}}}
	if err := initializeShareOffsets(ctx, cl, s.group(), topic, start); err != nil {
		return err
	}
	progress, err := redriveProgress(ctx, cl, s.queue, &s.partition)
	if _, s.stored = progress[s.partition]; s.stored || err != nil {
		return err
	}
	// The stored position is beyond the end. Replacing it also forgets the marks after it.
	position := kadm.OffsetsList{{Topic: topic, Partition: s.partition, At: s.start}}
	if err := setShareOffsets(ctx, cl, s.group(), position.Offsets()); err != nil {
		return err
	}
	s.stored = true
	return nil
}

// ask sends a query to the partition's leader. It waits out a change of leader, because the records may have been
// sent already.
func (s *letterSpan) ask(ctx context.Context, cl *kgo.Client, query sharestatus.Query) (sharestatus.Partition, error) {
	patience, cancel := context.WithTimeout(ctx, admin.LeaderWait(ctx, retryTimeout))
	defer cancel()
	for {
		leaders, err := topicLeaders(ctx, cl, s.queue.DeadLetterTopic)
		if int(s.partition) >= len(leaders) {
			return sharestatus.Partition{}, cmp.Or(err, fmt.Errorf("partition %s: %w", s.name(), errNoPartition))
		}
		leader := leaders[s.partition]
		got := askEachLeader(ctx, cl, s.group(), []partitionLeader{leader}, query)[leader.partitionID]
		if !kerr.IsRetriable(got.Err) && !admin.Unavailable(got.Err) || !retry.Sleep(patience, retryPause) {
			return got.Status, got.Err
		}
	}
}
