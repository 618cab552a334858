package mirror

// This file finds the records that the source holds beyond the ends of promoted topics. They come from a producer
// that was forgotten, or were cut off by a forced promotion. What is found goes into the metadata, so that it stays
// reported when the source is shut down.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/promotion"
	"ottla/protocol"
)

const (
	leftBehindInterval = 10 * time.Second
	// leftBehindPause keeps a source that stays in use from filling the metadata log.
	leftBehindPause = time.Minute
	// leftBehindTimeout is how long a status waits for a source that may be gone.
	leftBehindTimeout = 2 * time.Second
)

// errUnchecked is no fault, because the source may be shut down after a promotion.
var errUnchecked = errors.New("it is unknown whether the source has records that promoted topics lack")

func (m *session) watchLeftBehind(ctx context.Context) {
	for retry.Sleep(ctx, leftBehindInterval) {
		if !m.coordinates() {
			continue
		}
		switch found, err := m.findLeftBehind(ctx, sourceTimeout); {
		case err != nil && !errors.Is(err, errUnchecked) && ctx.Err() == nil:
			m.link.Logger.Warn("cannot store which records are left on the source", "error", err)
		case found:
			retry.Sleep(ctx, leftBehindPause)
		}
	}
}

// findLeftBehind asks the source, and stores what is new. A source that does not answer gives errUnchecked.
func (m *session) findLeftBehind(ctx context.Context, wait time.Duration, names ...string) (found bool, _ error) {
	promoted := map[string]*state.Topic{}
	for _, t := range m.promotedTopics(names...) {
		promoted[t.Name] = t
	}
	limited, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	ends, err := m.SourceEnds(limited, slices.Collect(maps.Values(promoted)))
	if err != nil {
		err = fmt.Errorf("%w: %w", errUnchecked, err)
	}
	var raised []state.SourceEnd
	for p, end := range ends {
		if t := promoted[p.Topic]; t != nil && t.RaisesLeftBehind(p.Partition, end) {
			id := protocol.TopicIDPartition{ID: t.ID, Partition: p.Partition}
			raised = append(raised, state.SourceEnd{Partition: id, End: end})
		}
	}
	for some := range slices.Chunk(raised, promotion.MaxPartitions) {
		m.link.Logger.Warn("the source has records that promoted topics lack: see `ottla mirror status`",
			"partitions", len(some))
		if err := m.Submit(ctx, state.Change{LeftBehind: some}); err != nil {
			return true, fmt.Errorf("the source has records that promoted topics lack, but the controller has not "+
				"stored their offsets: %w", err)
		}
	}
	return len(raised) > 0, err
}

// promotedTopics returns those of the names, or all, unless they have been deleted here.
func (m *session) promotedTopics(names ...string) []*state.Topic {
	img := m.Image()
	topics, _ := selectTopics(img, m.link.Mirror.Name, names) // an unknown name is not promoted
	return slices.DeleteFunc(topics, func(t *state.Topic) bool {
		return t.Mirrored() || img.TopicByID(t.ID) == nil
	})
}

func leftBehind(topics ...*state.Topic) (o promotion.Obstacles) {
	for _, t := range topics {
		for partition, end := range t.LeftBehind {
			o.Add(protocol.TopicPartition{Topic: t.Name, Partition: partition}, fmt.Sprintf(
				"the source has offsets %d to %d, which the promotion did not copy; stop what writes there, and "+
					"produce the records here if they are missing (forwards that were under way at the promotion "+
					"were not acknowledged, so their producers may have retried them here)",
				t.CopiedEnd(partition), end-1))
		}
	}
	return o
}

// checkDeletion refuses to end the only report of missing records, or the copying of offsets that still change. A
// source that does not answer may have both, unless the operator has given it up or deleted the topics there.
func (m *session) checkDeletion(ctx context.Context) ([]api.Finding, error) {
	if len(m.promotedTopics()) == 0 {
		return nil, nil
	}
	_, err := m.findLeftBehind(ctx, sourceTimeout)
	if err != nil && !errors.Is(err, errUnchecked) {
		return nil, err
	}
	left := leftBehind(m.promotedTopics()...).Findings()
	// After a forced promotion the source is given up. No offsets are copied, so a group that was behind stays so.
	if slices.ContainsFunc(m.promotedTopics(), func(t *state.Topic) bool { return !t.Forced }) {
		if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			left = append(left, refusal(err).Refused...)
		}
		left = append(left, m.groupsLeftBehind(ctx)...)
	}
	if len(left) == 0 {
		return nil, nil
	}
	return append(left, api.Finding{Text: "To delete the mirror regardless, and end these reports, add --force."}), nil
}

// groupsLeftBehind returns the groups whose offsets are yet to be copied, and the brokers that do not tell theirs.
func (m *session) groupsLeftBehind(ctx context.Context) []api.Finding {
	r := m.callAll(ctx, call{Report: true})
	left := r.Failures
	for _, g := range r.Report.Groups {
		if g.State == api.GroupBehind || g.ActiveOnSource && g.State != api.GroupMoved {
			left = append(left, api.Finding{Group: g.Name, Text: fmt.Sprintf(
				"Group %s still uses the source, or its last offsets are not copied. Move it here first.",
				protocol.Printable(g.Name))})
		}
	}
	return left
}
