package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/meta/finding"
	"ottla/protocol"
)

// readLost finds out which replicas each offline partition waits for.
func (l *layout) readLost(ctx context.Context, r kmsg.Requestor) error {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for i := range l.partitions {
		p := &l.partitions[i]
		listed := len(req.Topics) > 0 && req.Topics[len(req.Topics)-1].Topic == p.Topic
		p.eligible = p.isr
		if p.leader < 0 && len(p.isr) == 0 && !listed {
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
				if p != nil && p.leader < 0 {
					l.noteEligible(p, &state)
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

// noteEligible follows the controller's election, which takes a leader from the ISR, or without one from the ELR.
// Neither lists a replica whose log directory is gone. If that was the last one, it is offline and in the last known
// ELR. Brokers of release 1.0 and earlier list it only as offline.
func (l *layout) noteEligible(p *partitionState, state *kmsg.DescribeTopicPartitionsResponseTopicPartition) {
	p.eligible = state.ISR
	if len(p.eligible) == 0 {
		p.eligible = state.EligibleLeaderReplicas
	}
	if len(p.eligible) > 0 {
		return
	}
	for _, id := range state.OfflineReplicas {
		if l.isLive(id) {
			p.lostOn = append(p.lostOn, id)
		}
		if slices.Contains(state.LastKnownELR, id) {
			p.lastCopyOn = append(p.lastCopyOn, id)
		}
	}
	if len(p.lastCopyOn) == 0 {
		p.lastCopyOn = p.lostOn
	}
}

// ExplainOffline returns what health says about the offline partitions of some topics.
func ExplainOffline(ctx context.Context, r kmsg.Requestor, topics ...string) ([]finding.Finding, error) {
	l, err := readLostLayout(ctx, r, topics...)
	if err != nil {
		return nil, err
	}
	return finding.List(l.forHealth().OfflinePartitions(), ""), nil
}

// readLostLayout is readLayout and readLost for some topics.
func readLostLayout(ctx context.Context, r kmsg.Requestor, topics ...string) (*layout, error) {
	l, err := readLayout(ctx, r)
	if err != nil {
		return nil, err
	}
	l.partitions = slices.DeleteFunc(l.partitions, func(p partitionState) bool {
		return !slices.Contains(topics, p.Topic)
	})
	if len(l.partitions) == 0 {
		return nil, kerr.UnknownTopicOrPartition
	}
	return l, l.readLost(ctx, r)
}

// findLosses lists the lost partitions of a topic.
func findLosses(ctx context.Context, r kmsg.Requestor, topic string) (losses []Loss, _ error) {
	l, err := readLostLayout(ctx, r, topic)
	if err != nil {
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
