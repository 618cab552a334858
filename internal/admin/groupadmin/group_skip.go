package groupadmin

// This file moves a group past one record. A broker cannot know on which record a consumer fails, so the caller names
// it, and a skip that is repeated takes no second record.

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/meta/offsetreset"
	"ottla/protocol"
)

// SkipPlan is a reset of one partition to the offset after a record.
type SkipPlan struct {
	ResetPlan
	Record    *kgo.Record
	TopicID   protocol.TopicID
	Committed int64 // -1: none
	// First is the offset of the first record that the skip passes. It is below that of Record if the group has not
	// committed earlier records, and above it if the skip only makes the members rejoin.
	First int64
}

// PlanSkip reads a record and the group's position before it. It changes nothing.
func PlanSkip(
	ctx context.Context, cl *kgo.Client, group string, tp protocol.TopicPartition, offset int64,
	uncommitted admin.Position,
) (SkipPlan, error) {
	reset, err := beginPlan(ctx, cl, group)
	if err != nil {
		return SkipPlan{}, err
	}
	name := protocol.Printable(group)
	switch {
	case reset.IsQueue:
		return SkipPlan{}, fmt.Errorf("group %s is a queue, which gives up a record at its delivery limit", name)
	case !reset.exists:
		return SkipPlan{}, fmt.Errorf(`group %s does not exist: check the name with "ottla group list"`, name)
	}
	if err := admin.CheckNotRestoring(ctx, cl, tp.Topic); err != nil {
		return SkipPlan{}, err
	}
	logs, err := LogStart.Resolve(ctx, kadm.NewClient(cl), tp.Topic, []int32{tp.Partition})
	if err != nil {
		return SkipPlan{}, err
	}
	before := reset.Previous(tp.Topic, tp.Partition)
	p, log := SkipPlan{ResetPlan: reset, Committed: before.At}, logs[tp.Partition]
	// librdkafka commits a record that it has handed out, so its application can still be retrying the previous one.
	if p.Committed-1 > offset || (p.Committed-1 == offset && p.Members == 0) {
		return SkipPlan{}, fmt.Errorf("group %s is already past offset %d of partition %s, at offset %d; "+
			"nothing was skipped", name, offset, tp, p.Committed)
	}
	if offset < log.End {
		reader := newLogReader(cl)
		if p.Record, err = reader.record(ctx, tp.Topic, tp.Partition, offset); err != nil {
			return SkipPlan{}, err
		}
		p.TopicID = reader.last.topicID
	}
	if p.Record == nil {
		return SkipPlan{}, fmt.Errorf("partition %s has no record at offset %d: it is not written yet, was deleted or "+
			"compacted, or is a transaction marker; nothing was skipped", tp, offset)
	}
	p.First = NextRecord(ctx, cl, tp, max(p.Committed, log.Next), offset)
	if p.Committed < 0 {
		p.skippedFrom = new(p.First)
	}
	// Kafka Streams keeps its stream time in the metadata.
	p.After.Add(kadm.Offset{
		Topic: tp.Topic, Partition: tp.Partition, At: offset + 1, LeaderEpoch: -1, Metadata: before.Metadata,
	})
	err = p.placeUncommitted(ctx, cl, uncommitted)
	return p, err
}

// NextRecord advances an offset past markers, aborted records and gaps, but not beyond limit. It stops at what it
// cannot read, and at an open transaction.
func NextRecord(ctx context.Context, cl *kgo.Client, tp protocol.TopicPartition, from, limit int64) int64 {
	for from < limit {
		next := SkipEmpty(ctx, cl, tp.Topic, tp.Partition, from, true)
		if next <= from {
			break
		}
		from = min(next, limit)
	}
	return from
}

// Preceding describes the earlier records that the skip passes too, or is empty if there are none.
func (p SkipPlan) Preceding() string {
	if p.First >= p.Record.Offset {
		return ""
	}
	records := admin.Quantity(int(p.Record.Offset-p.First), "earlier record")
	return fmt.Sprintf("up to %s from offset %d on", records, p.First)
}

// OnlyRejoins reports whether the group has already committed the offset after the record.
func (p SkipPlan) OnlyRejoins() bool { return p.First > p.Record.Offset }

// DescribeRecord shows the record in one printable line.
func (p SkipPlan) DescribeRecord() string {
	const mostBytes = 200
	show := func(b []byte) string {
		switch {
		case b == nil:
			return "null"
		case len(b) > mostBytes:
			return fmt.Sprintf("%q... (%d bytes)", b[:mostBytes], len(b))
		}
		return fmt.Sprintf("%q", b)
	}
	r := p.Record
	return fmt.Sprintf("offset %d of %s, timestamp %s, key %s, value %s", r.Offset,
		admin.PartitionName(r.Topic, r.Partition), r.Timestamp.UTC().Format(time.RFC3339), show(r.Key), show(r.Value))
}

// ApplySkip carries out the plan, unless the group's offset has changed since.
func ApplySkip(ctx context.Context, cl *kgo.Client, group string, p SkipPlan) error {
	req := p.request(group)
	req.Generation = math.MaxInt32 // so that a broker that would not compare the offset refuses also an empty group
	req.Topics[0].TopicID = p.TopicID
	offsetreset.SetInt64(&req.Topics[0].Partitions[0].UnknownTags, offsetreset.ExpectedTag, p.Committed)
	err := sendReset(ctx, cl, req, `stop its consumers, and use "ottla group reset-offsets"`)
	return p.needsRead(err)
}
