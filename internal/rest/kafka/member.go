package kafka

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/feature"
	"ottla/protocol"
)

// MaxPollInterval is how long a Consumer may keep partitions that its group has given to another member.
const MaxPollInterval = 5 * time.Minute

// The member epochs with a meaning of their own.
const (
	joining   = 0
	notMember = -1
)

// Subscription has topics, or a regular expression for their whole names.
type Subscription struct {
	Topics  []string
	Pattern string
}

// IsZero reports whether s subscribes to nothing.
func (s Subscription) IsZero() bool { return len(s.Topics) == 0 && s.Pattern == "" }

// member sends the requests of a consumer group's member (KIP-848). Without a subscription it only has the offsets.
type member struct {
	client       *Client
	group, id    string
	epoch        int32
	subscription Subscription
	target       []protocol.TopicIDPartition // the coordinator's assignment
	lastBeat     time.Time
}

// Request sends a request to the group's coordinator. It asks this node for that every time, because franz-go would go
// on sending heartbeats to a former one.
func (m *member) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKeys = []string{m.group}
	resp, err := find.RequestWith(ctx, m.client.Local())
	if err != nil {
		return nil, protocol.Errorf(kerr.CoordinatorNotAvailable, "cannot find the coordinator: %v", err)
	}
	found := resp.Coordinators[0]
	if err := feature.ResponseError(found.ErrorCode, found.ErrorMessage); err != nil {
		return nil, err
	}
	return m.client.ask(ctx, protocol.BrokerID(found.NodeID), req)
}

func (m *member) subscribe(s Subscription) {
	if m.epoch == notMember {
		m.id, m.epoch = rand.Text(), joining
	}
	m.subscription = s
}

// heartbeat always sends the member's whole state, so a lost request or response does no harm.
func (m *member) heartbeat(ctx context.Context, owned map[Partition]int64) error {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = m.group, m.id, m.epoch
	req.RebalanceTimeoutMillis = int32(MaxPollInterval.Milliseconds())
	req.SubscribedTopicNames = append([]string{}, m.subscription.Topics...)
	req.SubscribedTopicRegex = new(m.subscription.Pattern)
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for t, indexes := range byTopic(maps.Keys(owned)) {
		req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.id, Partitions: indexes})
	}
	resp, err := req.RequestWith(ctx, m)
	if err == nil {
		err = feature.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return fmt.Errorf("cannot take part in group %s: %w", m.group, err)
	}
	m.epoch, m.lastBeat = resp.MemberEpoch, time.Now()
	if resp.Assignment != nil {
		m.target = nil
		for _, t := range resp.Assignment.Topics {
			for _, index := range t.Partitions {
				m.target = append(m.target, protocol.TopicIDPartition{ID: t.TopicID, Partition: index})
			}
		}
	}
	return nil
}

// leave also succeeds without the coordinator, which then waits for the session's timeout.
func (m *member) leave(ctx context.Context) {
	if m.epoch != notMember {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		m.epoch = notMember
		_ = m.heartbeat(ctx, nil)
	}
	*m = member{client: m.client, group: m.group, epoch: notMember}
}

// Committed is a group's offset in a partition: that of the next record to read.
type Committed struct {
	Offset   int64
	Metadata string
}

func (m *member) commit(ctx context.Context, offsets map[Partition]Committed) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = m.group, m.id, m.epoch
	for t, indexes := range byTopic(maps.Keys(offsets)) {
		entries := kmsg.OffsetCommitRequestTopic{Topic: t.name, TopicID: t.id}
		for _, index := range indexes {
			c, entry := offsets[t.partition(index)], kmsg.NewOffsetCommitRequestTopicPartition()
			entry.Partition, entry.Offset, entry.Metadata = index, c.Offset, &c.Metadata
			entries.Partitions = append(entries.Partitions, entry)
		}
		req.Topics = append(req.Topics, entries)
	}
	resp, err := req.RequestWith(ctx, m)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

// Committed returns the group's offset in each partition, which is -1 if it has none. With an error, the result has the
// partitions that have not failed.
func (m *member) Committed(ctx context.Context, partitions []Partition) (map[Partition]Committed, error) {
	found := map[Partition]Committed{}
	err := retrying(ctx, func() error { return m.fetchOffsets(ctx, missing(slices.Values(partitions), found), found) })
	if err != nil {
		err = fmt.Errorf("cannot fetch the offsets of group %s: %w", m.group, err)
	}
	return found, err
}

func (m *member) fetchOffsets(ctx context.Context, wanted map[Partition]bool, found map[Partition]Committed) error {
	if len(wanted) == 0 {
		return nil
	}
	req, group := kmsg.NewPtrOffsetFetchRequest(), kmsg.NewOffsetFetchRequestGroup()
	group.Group = m.group
	asked := map[topic]topic{} // a response has the name or the id, depending on its version
	for t, indexes := range byTopic(maps.Keys(wanted)) {
		entry := kmsg.OffsetFetchRequestGroupTopic{Topic: t.name, TopicID: t.id, Partitions: indexes}
		group.Topics = append(group.Topics, entry)
		asked[topic{name: t.name}], asked[topic{id: t.id}] = t, t
	}
	req.Groups, req.RequireStable = append(req.Groups, group), true
	resp, err := req.RequestWith(ctx, m)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.Groups[0].ErrorCode); err != nil {
		return err
	}
	for _, t := range resp.Groups[0].Topics {
		for _, answer := range t.Partitions {
			p := asked[topic{t.Topic, t.TopicID}].partition(answer.Partition)
			if answer.ErrorCode == 0 {
				found[p] = Committed{answer.Offset, *cmp.Or(answer.Metadata, new(""))}
			} else {
				err = graver(err, fmt.Errorf("partition %s: %w", p, kerr.ErrorForCode(answer.ErrorCode)))
			}
		}
	}
	return err
}
