package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file shows a share group in the terms of a consumer group. DescribeQueue has the details.

func (g *assignedGroup) describeShares(ctx context.Context, coordinator *kgo.Broker) error {
	resp, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{g.Group}}).RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	if len(resp.Groups) != 1 {
		return errOneGroupExpected
	}
	d := resp.Groups[0]
	g.State, g.Protocol = d.GroupState, d.Assignor
	for _, m := range d.Members {
		var partitions kadm.TopicsSet
		for _, t := range m.Assignment.TopicPartitions {
			partitions.Add(t.Topic, t.Partitions...)
		}
		g.add(m.MemberID, nil, m.ClientID, m.ClientHost, partitions)
	}
	return kerr.ErrorForCode(d.ErrorCode)
}

// shareLag has the start offsets in place of committed offsets. The lag is the coordinator's, which
// leaves out the finished records beyond them. A shared partition shows one of its members.
func (g *assignedGroup) shareLag(ctx context.Context, cl *kgo.Client) (kadm.GroupLag, error) {
	offsets, err := shareOffsets(ctx, cl, g.Group)
	if err != nil {
		return nil, err
	}
	starts := kadm.OffsetResponses{}
	for topic, partitions := range offsets {
		for p, o := range partitions {
			starts.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: topic, Partition: p, At: o.StartOffset}, Err: o.Err})
		}
	}
	lag, err := g.lagFrom(ctx, kadm.NewClient(cl), starts)
	for topic, rows := range lag {
		for p, row := range rows {
			row.Lag = -1
			if o, ok := offsets.Lookup(topic, p); ok {
				row.Lag = o.Lag
			}
			rows[p] = row
		}
	}
	return lag, err
}
