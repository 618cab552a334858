package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/audit"
)

// HeartbeatInterval is how often a Consumer's owner must call KeepAlive, unless a Poll runs.
const HeartbeatInterval = time.Second

// NoReset is the ConsumerConfig.Reset with which a partition without a valid offset is an error.
const NoReset = 0

// ErrIllegalState is part of the error of a call that does not fit the subscription or the assignment.
var ErrIllegalState = errors.New("illegal state")

var errExclusive = fmt.Errorf("%w: an instance has either a subscription or assignments", ErrIllegalState)

// ConsumerConfig configures a Consumer.
type ConsumerConfig struct {
	Group      string
	Reset      int64 // Start, End or NoReset
	Isolation  Isolation
	AutoCommit bool // a Poll or an Unsubscribe commits the records of the Poll before
	Redeliver  bool // a Poll repeats the uncommitted records of the Poll before, and only those can be committed
	// OnSkipRisk is called when the group would skip records if a response to the client, or the Consumer, were lost.
	OnSkipRisk func()
}

// Consumer reads for a group, as its member or from chosen partitions. It is not safe for concurrent use.
type Consumer struct {
	member
	config ConsumerConfig
	reader *Reader
	chosen []protocol.TopicPartition
	// owned has the assigned partitions, each with an offset that the group has committed, or -1. Auto-commit leaves out
	// a partition whose position is still that. The reader gets a partition once its position is known.
	owned map[Partition]int64
	// polled has the records of the last Poll that are not confirmed. The client may still work on them, so a member
	// gives up no partition meanwhile.
	polled  map[Partition]span
	placing outage // of the search for positions
}

type span struct {
	first, last int64
	cursor      *cursor // that has read them; a seek or a loss of the partition replaces it
}

// NewConsumer returns a Consumer, which the caller must close.
func (c *Cluster) NewConsumer(user audit.Client, config ConsumerConfig) (*Consumer, error) {
	client, err := c.Connect(user)
	if err != nil {
		return nil, err
	}
	reader, err := c.NewReader(user, config.Isolation)
	if err != nil {
		client.Close()
		return nil, err
	}
	return &Consumer{
		member: member{client: client, group: config.Group, epoch: notMember},
		config: config, reader: reader, owned: map[Partition]int64{}, polled: map[Partition]span{},
	}, nil
}

// Close leaves the group without a commit.
func (c *Consumer) Close(ctx context.Context) {
	c.leave(ctx)
	c.reader.Close()
	c.client.Close()
}

// Subscription returns the argument of the last Subscribe.
func (c *Consumer) Subscription() Subscription { return c.subscription }

// Subscribe joins the group, or changes the subscription.
func (c *Consumer) Subscribe(ctx context.Context, s Subscription) error {
	switch {
	case s.IsZero():
		return c.Unsubscribe(ctx)
	case len(c.chosen) > 0:
		return errExclusive
	}
	before := c.subscription
	c.subscribe(s)
	if err := retrying(ctx, func() error { return c.beat(ctx) }); err != nil {
		c.subscription = before
		if before.IsZero() {
			c.leave(ctx)
		}
		return err
	}
	return c.start(ctx)
}

// Assign replaces the chosen partitions.
func (c *Consumer) Assign(ctx context.Context, partitions []protocol.TopicPartition) error {
	if !c.subscription.IsZero() {
		return errExclusive
	}
	before := c.chosen
	c.chosen = partitions
	err := c.start(ctx)
	if errors.Is(err, ErrIllegalState) { // the group's members prevent the commit of the start
		c.chosen = before
		return cmp.Or(c.reconcile(ctx), err)
	}
	return err
}

// start finds the positions at once, so that a client which starts at the end gets all that it produces from now on.
// For that it waits out a leader change, and reports a longer outage.
func (c *Consumer) start(ctx context.Context) error {
	if c.config.Reset != End {
		return c.followAssignment(ctx)
	}
	c.placing = outage{}
	err := c.followAssignment(ctx)
	for err == nil && c.placing.failure != nil {
		if c.placing.lasting() != nil || !retry.Sleep(ctx, backoff) {
			return fmt.Errorf("the instance has its partitions, but not yet a position in each: %w", c.placing.failure)
		}
		err = retrying(ctx, func() error { return c.Maintain(ctx) })
	}
	return err
}

func (c *Consumer) followAssignment(ctx context.Context) error {
	if err := c.reconcile(ctx); err != nil || c.config.Reset == NoReset {
		return err
	}
	return c.findPositions(ctx)
}

// Unsubscribe gives up all partitions, subscribed or chosen, even if their commit fails.
func (c *Consumer) Unsubscribe(ctx context.Context) error {
	if c.config.AutoCommit {
		c.assumeDelivery()
	}
	clear(c.polled)
	err := c.autoCommit(ctx)
	c.leave(ctx)
	c.chosen = nil
	c.dropPartitions()
	return err
}

func (c *Consumer) dropPartitions() {
	clear(c.owned)
	clear(c.reader.cursors)
}

// Assignment returns the partitions that the Consumer has at present.
func (c *Consumer) Assignment() (partitions []Partition) {
	for p := range c.owned {
		partitions = append(partitions, p)
	}
	return partitions
}

// SetPositions moves within assigned partitions: in all of them or in none.
func (c *Consumer) SetPositions(offsets map[Partition]int64) error {
	for p := range offsets {
		if _, ok := c.owned[p]; !ok {
			return fmt.Errorf("%w: partition %s is not assigned to the instance", ErrIllegalState, p)
		}
	}
	for p, offset := range offsets {
		c.reader.SetPosition(p, offset)
	}
	return nil
}

// Maintain keeps the membership, and follows the group's assignment.
func (c *Consumer) Maintain(ctx context.Context) error { return c.maintain(ctx, c.beat) }

// KeepAlive is Maintain between the client's requests. It does not join a group that has removed the member, because
// the client may have gone on with another Consumer, and this one would take partitions that the client never polls.
func (c *Consumer) KeepAlive(ctx context.Context) error { return c.maintain(ctx, c.beatAsMember) }

func (c *Consumer) maintain(ctx context.Context, beat func(context.Context) error) error {
	interval := HeartbeatInterval / 2
	if len(c.owned) == 0 {
		interval = backoff
	}
	if c.epoch != notMember && time.Since(c.lastBeat) >= interval {
		if err := beat(ctx); err != nil {
			return err
		}
	}
	return c.followAssignment(ctx)
}

// beat joins again if the group has removed the member.
func (c *Consumer) beat(ctx context.Context) error {
	if err := c.beatAsMember(ctx); err != nil || c.epoch != joining {
		return err
	}
	return c.heartbeat(ctx, nil)
}

// beatAsMember gives up the partitions if the group has removed the member.
func (c *Consumer) beatAsMember(ctx context.Context) error {
	if c.epoch == joining {
		return nil
	}
	err := c.heartbeat(ctx, c.owned)
	if !isAny(err, kerr.FencedMemberEpoch, kerr.UnknownMemberID, kerr.GroupIDNotFound) {
		return err
	}
	c.epoch, c.target = joining, nil
	c.dropPartitions()
	return nil
}

// wanted returns the partitions that the Consumer should have, as far as they exist in this node's metadata.
func (c *Consumer) wanted() map[Partition]int64 {
	img, wanted := c.client.cluster.Image(), map[Partition]int64{}
	for _, p := range c.target {
		if t := img.TopicByID(p.ID); t != nil && int(p.Partition) < len(t.Partitions) {
			wanted[PartitionOf(t, p.Partition)] = -1
		}
	}
	for _, p := range c.chosen {
		if t := img.Topic(p.Topic); t != nil && int(p.Partition) < len(t.Partitions) {
			wanted[PartitionOf(t, p.Partition)] = -1
		}
	}
	return wanted
}

func (c *Consumer) reconcile(ctx context.Context) error {
	wanted := c.wanted()
	if len(c.polled) > 0 && c.epoch != notMember {
		for p := range c.owned {
			if _, err := c.client.leaderOf(p); !errors.Is(err, ErrDeleted) {
				wanted[p] = -1
			}
		}
	}
	if maps.EqualFunc(wanted, c.owned, func(_, _ int64) bool { return true }) {
		return nil
	}
	if err := c.autoCommit(ctx); err != nil {
		return err
	}
	for p, committed := range c.owned {
		if _, stays := wanted[p]; stays {
			wanted[p] = committed
		} else {
			c.reader.Remove(p)
		}
	}
	c.owned, c.lastBeat = wanted, time.Time{} // the next heartbeat confirms the change
	return nil
}
