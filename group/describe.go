package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"ottla/group/classic"
	"ottla/group/kind"
	"ottla/group/offsets"
	"ottla/protocol"
)

// Description is a group as `ottla group describe` and `explain` show it.
type Description struct {
	classic.View
	// Partitions are those that the group has an offset for or that a member of a consumer group has been given, by topic and partition.
	Partitions []partitionLag
}

// partitionLag is how far a group is with a partition.
type partitionLag struct {
	protocol.TopicPartition
	Group     string
	Owner     string         // member id; empty if nobody has it
	Committed offsets.Commit // Offset is -1 if there is none
	End       protocol.Offset
	// Records is how many records the group has not read: 0 or more, Unknown if the leader does not answer or nothing is committed.
	Records int64
	// Age is how long ago the first of them was written, by its timestamp: 0 if there is none, Unknown if that cannot be told.
	Age time.Duration
}

// Unknown stands for a lag that cannot be told.
const Unknown = -1

// Describe returns a group of this broker with its lag. It waits for the group's shard and for the
// leaders of its partitions. Errors: GROUP_ID_NOT_FOUND, or those of the coordinator.
func (c *Coordinator) Describe(ctx context.Context, group string) (Description, error) {
	d, err := c.inspect(ctx, group)
	if err != nil {
		return Description{}, err
	}
	d.own(d.view.Members)
	c.measure(ctx, d.Partitions, d.now)
	return d.Description, nil
}

// View is Describe without the partitions. It waits only for the group's shard.
func (c *Coordinator) View(ctx context.Context, group string) (classic.View, error) {
	d, err := c.inspect(ctx, group)
	return d.View, err
}

// Explain is View with what only consumer and streams groups have, such as pending revocations.
func (c *Coordinator) Explain(ctx context.Context, group string) (kind.View, error) {
	d, err := c.inspect(ctx, group)
	d.view.Refusal = c.refusals.of(group)
	return d.view, err
}

// inspection is a group, its committed offsets and the shard's clock.
type inspection struct {
	Description
	view kind.View
	now  time.Time
}

func (c *Coordinator) inspect(ctx context.Context, group string) (inspection, error) {
	type answer struct {
		inspection
		err error
	}
	answers := make(chan answer, 1)
	c.read(group, func(s *Shard, committed protocol.Offset, now time.Time) {
		v, err := s.view(committed, group)
		if err != nil {
			answers <- answer{err: err}
			return
		}
		v.PendingOffsets, v.Incarnation = s.offsets.Pending(group), s.incarnation(group)
		detail, ok := s.groups.View(committed, group)
		if !ok {
			detail = asClassic(v)
		}
		answers <- answer{inspection: inspection{Description{detail, s.partitions(committed, group)}, v, now}}
	}, func(err error) { answers <- answer{err: err} })
	select {
	case <-ctx.Done():
		return inspection{}, fmt.Errorf("describe group %q: %w", group, ctx.Err())
	case a := <-answers:
		return a.inspection, a.err
	}
}

// asClassic fills in the fields of a classic.View that groups of other types have too.
func asClassic(v kind.View) classic.View {
	r := v.Rebalance
	out := classic.View{
		Group: v.Group, State: v.State, ProtocolType: v.Type, Protocol: v.Assignor, Since: v.Since, Generation: v.Epoch,
		Rebalance: classic.Rebalance{Reason: r.Reason, Began: r.Began, Ended: r.Ended}, Until: r.Deadline,
	}
	for _, m := range v.Members {
		out.Members = append(out.Members, classic.MemberView{
			ID: m.ID, Instance: m.Instance, Client: m.Client, Joined: m.Joined, Awaited: m.Awaited,
		})
	}
	return out
}

// partitions are what a group has committed, but for topics that were there before another of their name.
func (s *Shard) partitions(committed protocol.Offset, group string) []partitionLag {
	var out []partitionLag
	for tp, commit := range s.offsets.All(committed, group) {
		if id, ok := s.topics.ID(tp.Topic); !ok || commit.Meant(id) {
			out = append(out, partitionLag{TopicPartition: tp, Group: group, Committed: commit})
		}
	}
	slices.SortFunc(out, byPartition)
	return out
}

func byPartition(a, b partitionLag) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// own fills in the owner of each partition, and adds the assigned partitions that have no offset.
func (d *Description) own(members []kind.Member) {
	at := make(map[protocol.TopicPartition]int, len(d.Partitions))
	for n, p := range d.Partitions {
		at[p.TopicPartition] = n
	}
	for _, m := range members {
		for _, tp := range m.Partitions {
			n, ok := at[tp]
			if !ok {
				n, at[tp] = len(d.Partitions), len(d.Partitions)
				d.Partitions = append(d.Partitions, partitionLag{
					TopicPartition: tp, Group: d.Group, Committed: offsets.Commit{Offset: protocol.NoOffset},
				})
			}
			d.Partitions[n].Owner = m.ID
		}
	}
	slices.SortFunc(d.Partitions, byPartition)
}
