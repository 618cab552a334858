package kafka

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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
		return nil, err
	}
	found := resp.Coordinators[0]
	if err := brokerError(found.ErrorCode, found.ErrorMessage); err != nil {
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
	indexes := map[protocol.TopicID][]int32{}
	for p := range owned {
		indexes[p.ID] = append(indexes[p.ID], p.Index)
	}
	for id, partitions := range indexes {
		req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: id, Partitions: partitions})
	}
	resp, err := req.RequestWith(ctx, m)
	if err == nil {
		err = brokerError(resp.ErrorCode, resp.ErrorMessage)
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
	topics := map[protocol.TopicID]int{}
	for p, c := range offsets {
		if _, listed := topics[p.ID]; !listed {
			topics[p.ID] = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: p.Topic, TopicID: p.ID})
		}
		t, entry := &req.Topics[topics[p.ID]], kmsg.NewOffsetCommitRequestTopicPartition()
		entry.Partition, entry.Offset, entry.Metadata = p.Index, c.Offset, &c.Metadata
		t.Partitions = append(t.Partitions, entry)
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

// Committed returns the group's offset in a partition, which is -1 if it has none.
func (m *member) Committed(ctx context.Context, p Partition) (c Committed, err error) {
	err = retrying(ctx, func() error {
		req, group := kmsg.NewPtrOffsetFetchRequest(), kmsg.NewOffsetFetchRequestGroup()
		group.Group = m.group
		group.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: p.Topic, TopicID: p.ID, Partitions: []int32{p.Index}}}
		req.Groups, req.RequireStable = append(req.Groups, group), true
		resp, err := req.RequestWith(ctx, m)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.Groups[0].ErrorCode); err != nil {
			return err
		}
		answer := resp.Groups[0].Topics[0].Partitions[0]
		c = Committed{answer.Offset, *cmp.Or(answer.Metadata, new(""))}
		return kerr.ErrorForCode(answer.ErrorCode)
	})
	if err != nil {
		return c, fmt.Errorf("cannot fetch the offset of group %s in partition %s: %w", m.group, p, err)
	}
	return c, nil
}
