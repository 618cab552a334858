package groupadmin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/meta/offsetreset"
	"ottla/protocol"
)

const (
	// stuckTime is how long both the committed offset and the record there must have been waiting.
	stuckTime = time.Minute
	// restartTime is how long an empty group counts as running, because its consumers may be crashing again and again.
	// Kubernetes waits up to five minutes before it restarts a container.
	restartTime = 6 * time.Minute
)

// StuckCaution goes with every offer to skip the record at a committed offset.
const StuckCaution = "Skip a record only if the consumer's log names it, because this one may be good. The consumer " +
	"may be slow, or fail on a later record, on the previous one (with librdkafka's automatic commits), or on all."

// StuckPartition is a partition in which a running group does not advance, although records wait.
type StuckPartition struct {
	Topic     string    `json:"topic"`
	Partition int32     `json:"partition"`
	Offset    int64     `json:"offset"` // the committed one
	Lag       int64     `json:"lag"`
	Since     time.Time `json:"since"`
	// Command is the dry run of a skip of the first record from Offset on. The caller fills it in.
	Command string `json:"command,omitempty"`
}

// FindStuck returns the stuck partitions among those of unread, the longest stuck first. It needs r.Coordinator, and
// finds none at a coordinator that does not say since when the group has its offsets.
func (r *GroupReport) FindStuck(
	ctx context.Context, cl *kgo.Client, l *kadm.DescribedGroupLag, unread UnreadTimes, now time.Time,
) (stuck []StuckPartition, _ error) {
	if e := r.Coordinator; e == nil || r.share || (r.Members == 0 && now.Sub(e.Since) > restartTime) {
		return nil, nil
	}
	var waiting kadm.TopicsSet
	for tp, written := range unread {
		p := l.Lag[tp.Topic][tp.Partition]
		abandoned := r.State == "Stable" && p.Member == nil
		if p.Commit.At >= 0 && !abandoned && !written.IsZero() && now.Sub(written) >= stuckTime {
			waiting.Add(tp.Topic, tp.Partition)
		}
	}
	unchanged, err := unchangedSince(ctx, cl.Broker(int(l.Coordinator.NodeID)), r.Group, waiting)
	for tp, since := range unchanged {
		p := l.Lag[tp.Topic][tp.Partition]
		if unread[tp].After(since) {
			since = unread[tp]
		}
		if now.Sub(since) >= stuckTime && (r.Members > 0 || r.Coordinator.Since.After(since)) {
			stuck = append(stuck, StuckPartition{
				Topic: tp.Topic, Partition: tp.Partition, Offset: p.Commit.At, Lag: p.Lag, Since: since,
			})
		}
	}
	slices.SortFunc(stuck, func(a, b StuckPartition) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return stuck, admin.ToDescribe.Group(r.Group).Cannot("fetch the offsets of group", err, "")
}

// unchangedSince asks a coordinator since when a group has had its offsets.
func unchangedSince(
	ctx context.Context, coordinator *kgo.Broker, group string, partitions kadm.TopicsSet,
) (map[protocol.TopicPartition]time.Time, error) {
	if len(partitions) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = group
	g.UnknownTags.Set(offsetreset.SinceTag, nil)
	for _, t := range partitions.Sorted() {
		g.Topics = append(g.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	resp, err := (&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{g}}).RequestWith(ctx, coordinator)
	if err != nil {
		return nil, err
	}
	if len(resp.Groups) != 1 {
		return nil, errOneGroupExpected
	}
	times := map[protocol.TopicPartition]time.Time{}
	for _, t := range resp.Groups[0].Topics {
		for _, p := range t.Partitions {
			if ms, ok := offsetreset.Int64(&p.UnknownTags, offsetreset.SinceTag); ok {
				times[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = time.UnixMilli(ms)
			}
		}
	}
	return times, kerr.ErrorForCode(resp.Groups[0].ErrorCode)
}
