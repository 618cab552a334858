package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/protocol"
)

// readLost finds the offline partitions whose only complete copy is in a log directory that a live
// broker no longer has. Such a broker's replica is listed as offline, and no replica as eligible.
func (l *layout) readLost(ctx context.Context, r kmsg.Requestor) error {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for i := range l.partitions {
		p := &l.partitions[i]
		listed := len(req.Topics) > 0 && req.Topics[len(req.Topics)-1].Topic == p.Topic
		if p.leader < 0 && !listed && slices.ContainsFunc(p.offline, l.isLive) {
			req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: p.Topic})
		}
	}
	for len(req.Topics) > 0 {
		resp, err := req.RequestWith(ctx, r)
		if err != nil {
			return fmt.Errorf("describe offline partitions: %w", err)
		}
		for _, t := range resp.Topics {
			for _, state := range t.Partitions {
				p := l.partition(protocol.TopicPartition{Topic: *t.Topic, Partition: state.Partition})
				if p != nil && state.LeaderID < 0 && len(state.ISR)+len(state.EligibleLeaderReplicas) == 0 {
					p.lostOn = slices.DeleteFunc(state.OfflineReplicas, func(id int32) bool { return !l.isLive(id) })
				}
			}
		}
		next := resp.NextCursor
		if next == nil {
			break
		}
		req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: next.Topic, Partition: next.Partition}
	}
	return nil
}

// findLosses lists the lost partitions of a topic.
func findLosses(ctx context.Context, r kmsg.Requestor, topic string) (losses []Loss, _ error) {
	l, err := readLayout(ctx, r)
	if err != nil {
		return nil, err
	}
	l.partitions = slices.DeleteFunc(l.partitions, func(p partitionState) bool { return p.Topic != topic })
	if len(l.partitions) == 0 {
		return nil, kerr.UnknownTopicOrPartition
	}
	if err := l.readLost(ctx, r); err != nil {
		return nil, err
	}
	for i := range l.partitions {
		if p := &l.partitions[i]; len(p.lostOn) > 0 {
			survivors := slices.DeleteFunc(slices.Clone(p.replicas), func(id int32) bool {
				return !l.isLive(id) || slices.Contains(p.lostOn, id)
			})
			losses = append(losses, Loss{Topic: topic, Partition: p.Partition, lostOn: p.lostOn, survivors: survivors})
		}
	}
	return losses, nil
}

// AcceptLoss brings offline partitions back by an unclean election: from a replica that was out of
// sync if one is live, and otherwise from an empty one. The leader adds what the object store has. It
// returns the partitions that have got a leader by it.
func AcceptLoss(ctx context.Context, r kmsg.Requestor, topic string, partitions []int32) (elected []int32, _ error) {
	const unclean = 1
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType, req.Topics = unclean, []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: partitions}}
	resp, err := req.RequestWith(ctx, r)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("elect leaders: %w", err)
	}
	var errs []error
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := admin.ErrorWithMessage(p.ErrorCode, p.ErrorMessage); err != nil {
				errs = append(errs, fmt.Errorf("elect a leader for %s-%d: %w", t.Topic, p.Partition, err))
			} else {
				elected = append(elected, p.Partition)
			}
		}
	}
	return elected, errors.Join(errs...)
}
