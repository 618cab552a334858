package groupadmin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/remedy"
	"ottla/protocol/config"
	"ottla/protocol/queueheader"
	"ottla/protocol/sharestatus"
)

// DeadLetter is a record of a dead-letter topic, with what its headers say about the original.
type DeadLetter struct {
	Record        *kgo.Record
	Topic         string
	Partition     int32
	Offset        int64
	DeliveryCount int
	Message       string
}

// parseDeadLetter reports false for a record that is not a dead letter of the group. The broker's
// headers come first; any later ones with their names are the original record's.
func parseDeadLetter(r *kgo.Record, group string) (DeadLetter, bool) {
	header := func(name string) string {
		if at := slices.IndexFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == name }); at >= 0 {
			return string(r.Headers[at].Value)
		}
		return ""
	}
	partition, badPartition := strconv.ParseUint(header(queueheader.DeadLetterPartition), 10, 31)
	offset, badOffset := strconv.ParseUint(header(queueheader.DeadLetterOffset), 10, 63)
	count, _ := strconv.Atoi(header(queueheader.DeadLetterDeliveryCount)) // only shown; 0 if it is missing
	l := DeadLetter{r, header(queueheader.DeadLetterTopic), int32(partition), int64(offset), count,
		header(queueheader.DeadLetterMessage)}
	return l, header(queueheader.DeadLetterGroup) == group && l.Topic != "" && badPartition == nil && badOffset == nil
}

// IsLetterOf reports whether a redrive of the queue would take a record of its dead-letter topic, and whether it could
// do so without reading the original.
func IsLetterOf(r *kgo.Record, queue string) (isLetter, isCopy bool) {
	l, ok := parseDeadLetter(r, queue)
	return ok, l.isCopy()
}

// isCopy reports whether the letter holds its record, which may have nothing but headers.
func (l DeadLetter) isCopy() bool {
	ofRecord := func(h kgo.RecordHeader) bool {
		return !strings.HasPrefix(h.Key, queueheader.DeadLetterPrefix) && h.Key != queueheader.CopyOmitted
	}
	return l.Record.Key != nil || l.Record.Value != nil || slices.ContainsFunc(l.Record.Headers, ofRecord)
}

// LetterID names a dead letter. The timestamp tells it from a later letter at the same offset, after the
// dead-letter topic has lost records or was replaced.
type LetterID struct {
	Partition           int32
	Offset, TimestampMs int64
}

// ID returns the letter's place in the dead-letter topic.
func (l DeadLetter) ID() LetterID {
	return LetterID{l.Record.Partition, l.Record.Offset, l.Record.Timestamp.UnixMilli()}
}

func (id LetterID) String() string {
	return fmt.Sprintf("%d.%d.%d", id.Partition, id.Offset, id.TimestampMs)
}

// ParseLetterID undoes LetterID.String.
func ParseLetterID(text string) (id LetterID, ok bool) {
	_, err := fmt.Sscanf(text, "%d.%d.%d", &id.Partition, &id.Offset, &id.TimestampMs)
	return id, err == nil && id.String() == text
}

// openDeadLetters returns a queue that has a dead-letter topic.
func openDeadLetters(ctx context.Context, cl *kgo.Client, name string) (*Queue, error) {
	q, err := DescribeWithConfigs(ctx, cl, name)
	if err != nil {
		return nil, err
	}
	if q.DeadLetterTopic == "" {
		return nil, remedy.Sprintf("queue %s has no dead-letter topic; %s", name,
			remedy.AddDeadLetters.On(name, "dlq."+name))
	}
	return q, nil
}

// AddDeadLetterTopic gives a queue the default dead-letter topic. Unlike CreateQueue, it leaves the
// group's topics and its other configs alone.
func AddDeadLetterTopic(ctx context.Context, cl *kgo.Client, name string) (*CreatedQueue, error) {
	q, err := DescribeWithConfigs(ctx, cl, name)
	if err != nil {
		return nil, err
	}
	prefix, _ := deadLetterPrefix(ctx, cl)
	topic := cmp.Or(q.DeadLetterTopic, cmp.Or(prefix, "dlq.")+name)
	if slices.Contains(q.Topics, topic) {
		return nil, fmt.Errorf("queue %s consumes %s, so its dead letters need another topic", name, topic)
	}
	configs, warnings := deadLetterConfigs(q.Configs, topic)
	if err := alterGroupConfigs(ctx, cl, name, configs, true); err != nil { // so that a refusal leaves no topic
		return nil, err
	}
	added := &CreatedQueue{Name: name, DeadLetterTopic: topic, Warnings: warnings}
	if err := added.ensureDeadLetterTopic(ctx, cl, 0); err != nil {
		return nil, err
	}
	return added, SetGroupConfigs(ctx, cl, name, configs)
}

// deadLetterConfigs returns the changes that give a share group a dead-letter topic. The same configs decide
// whether the group is a queue.
func deadLetterConfigs(old map[string]string, topic string) (changes map[string]*string, warnings []string) {
	copies, after := cmp.Or(old[deadLetterCopyConfig], "true"), map[string]string{}
	maps.Copy(after, old)
	after[deadLetterTopicConfig], after[deadLetterCopyConfig] = topic, copies
	changes = map[string]*string{deadLetterTopicConfig: &topic, deadLetterCopyConfig: &copies}
	switch was, is := config.IsQueue(old), config.IsQueue(after); {
	case was && !is:
		changes["ottla.share.order"] = new("none") // the default, but setting it keeps the group a queue
	case is && !was:
		warnings = append(warnings, "the share group is now a queue, so a consumer gets no more records than it asks for")
	}
	return changes, warnings
}

// letterBatch has all of a queue's pending letters in a range of offsets of one partition.
type letterBatch struct {
	sharestatus.Range
	span    *letterSpan
	letters []DeadLetter
}

// readDeadLetters passes up to limit (0: all) of the queue's pending dead letters to handle, one fetch
// at a time, by partition and offset. It stops at the end offsets that it finds at the start.
func readDeadLetters(ctx context.Context, cl *kgo.Client, q *Queue, from LetterID, limit int64,
	handle func(letterBatch) error) error {
	spans, err := pendingLetters(ctx, cl, q)
	if err != nil {
		return err
	}
	reader, seen := newLogReader(cl), int64(0)
	for _, s := range spans {
		next := s.start
		if s.partition < from.Partition {
			continue
		} else if s.partition == from.Partition {
			next = max(next, from.Offset)
		}
		for next < s.end && (limit == 0 || seen < limit) {
			b, err := s.read(ctx, reader, next)
			if err != nil {
				return err
			}
			if left := limit - seen; limit > 0 && int64(len(b.letters)) >= left {
				b.letters, b.To = b.letters[:left], b.letters[left-1].Record.Offset+1
			}
			if err := handle(b); err != nil {
				return err
			}
			next, seen = b.To, seen+int64(len(b.letters))
		}
	}
	return nil
}

// read returns the letters of one fetch.
func (s *letterSpan) read(ctx context.Context, reader *logReader, from int64) (letterBatch, error) {
	got, err := reader.fetch(ctx, s.queue.DeadLetterTopic, s.partition, from)
	if err == nil && got.next <= from {
		err = fmt.Errorf("partition %s ends at offset %d instead of %d; try again", s.name(), from, s.end)
	}
	b := letterBatch{Range: sharestatus.Range{From: from, To: min(got.next, s.end)}, span: s}
	for _, r := range got.records {
		if l, ok := parseDeadLetter(r, s.queue.Name); ok && s.isPending(r.Offset) {
			b.letters = append(b.letters, l)
		}
	}
	return b, err
}

// readChosenLetters passes those of the chosen letters that are still pending to handle, a run of consecutive
// offsets at a time.
func readChosenLetters(ctx context.Context, cl *kgo.Client, q *Queue, chosen []LetterID,
	handle func(letterBatch) error) error {
	spans, err := pendingLetters(ctx, cl, q)
	if err != nil {
		return err
	}
	reader := newLogReader(cl)
	for _, s := range spans {
		var runs []letterBatch
		for _, offset := range s.pendingAmong(chosen) {
			r, err := reader.record(ctx, q.DeadLetterTopic, s.partition, offset)
			if err != nil {
				return err
			} else if r == nil {
				continue
			}
			l, ok := parseDeadLetter(r, q.Name)
			if !ok || !slices.Contains(chosen, l.ID()) {
				continue
			}
			if len(runs) == 0 || runs[len(runs)-1].To != offset {
				runs = append(runs, letterBatch{Range: sharestatus.Range{From: offset}, span: s})
			}
			last := &runs[len(runs)-1]
			last.To, last.letters = offset+1, append(last.letters, l)
		}
		for _, b := range runs {
			if err := s.checkSingle(ctx, cl, b.From); err != nil {
				return err
			}
			if err := handle(b); err != nil {
				return err
			}
		}
	}
	return nil
}

// DeadLetters returns at most limit of the dead letters of a queue that were neither sent back nor
// discarded, by partition and offset, beginning at the place of from.
func DeadLetters(ctx context.Context, cl *kgo.Client, name string, from LetterID, limit int) ([]DeadLetter, error) {
	q, err := openDeadLetters(ctx, cl, name)
	if err != nil {
		return nil, err
	}
	var all []DeadLetter
	err = readDeadLetters(ctx, cl, q, from, int64(max(limit, 1)), func(b letterBatch) error {
		all = append(all, b.letters...)
		return nil
	})
	return all, err
}

// DiscardLetters marks dead letters as handled, so that no redrive sends them, and returns how many
// were pending. Their records stay in the dead-letter topic.
func DiscardLetters(ctx context.Context, cl *kgo.Client, name string, chosen []LetterID) (discarded int64, _ error) {
	q, err := openDeadLetters(ctx, cl, name)
	if err != nil {
		return 0, err
	}
	err = readChosenLetters(ctx, cl, q, chosen, func(b letterBatch) error {
		err := b.span.markHandled(ctx, cl, b.Range)
		if err == nil {
			discarded += int64(len(b.letters))
		}
		return err
	})
	return discarded, err
}
