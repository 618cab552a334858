package verbs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func (s *session) moveCoordinator(ctx context.Context) (Answer, error) {
	if (s.Group == "") == (s.TransactionalID == "") {
		return nil, errors.New("the command needs either a group or a transactional id")
	}
	key, find := s.Group, s.adm.FindGroupCoordinators
	s.Topic = "__consumer_offsets"
	if key == "" {
		key, find, s.Topic = s.TransactionalID, s.adm.FindTxnCoordinators, "__transaction_state"
	}
	err := until(ctx, func() error { // the first request creates the topic
		topics, err := s.adm.ListTopicsWithInternal(ctx, s.Topic)
		if err := cmp.Or(find(ctx, key).Error(), err, topics.Error()); err != nil {
			return err
		}
		s.Partition = protocol.Shard(key, len(topics[s.Topic].Partitions))
		return nil
	})
	if err != nil {
		return nil, err
	}
	return s.moveLeader(ctx)
}

func (s *session) partition(ctx context.Context) (p kadm.PartitionDetail, running []int32, _ error) {
	metadata, err := s.adm.Metadata(ctx, s.Topic)
	if err != nil {
		return p, nil, err
	}
	p, exists := metadata.Topics[s.Topic].Partitions[s.Partition]
	if !exists {
		return p, nil, fmt.Errorf("topic %q has no partition %d", s.Topic, s.Partition)
	}
	return p, metadata.Brokers.NodeIDs(), nil
}

// moveLeader makes a node the preferred replica, so that the balancer does not undo the move, and elects it.
func (s *session) moveLeader(ctx context.Context) (Answer, error) {
	if err := need(s.Topic, "topic"); err != nil {
		return nil, err
	}
	p, running, err := s.partition(ctx)
	if err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(slices.Concat(p.ISR, running), func(id int32) bool { return id == p.Leader })
	if s.To == 0 {
		at := slices.IndexFunc(others, func(id int32) bool { return s.metadataOf(ctx, id) != nil })
		if at < 0 {
			return nil, errors.New("there is no other running node to move to")
		}
		s.To = others[at]
	}
	if !slices.Contains(running, s.To) {
		return nil, fmt.Errorf("node %d is not in service", s.To)
	}
	replicas := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return id == s.To })
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign(s.Topic, s.Partition, append([]int32{s.To}, replicas...)[:len(p.Replicas)])
	moved, err := s.adm.AlterPartitionAssignments(ctx, move)
	if err := cmp.Or(err, moved.Error()); err != nil {
		return nil, err
	}
	err = until(ctx, func() error {
		elected, err := s.adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{s.Topic: {s.Partition: {}}})
		if err := cmp.Or(err, elected[s.Topic][s.Partition].Err); !errors.Is(err, kerr.ElectionNotNeeded) {
			return err
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return Answer{"node": s.To}, s.awaitNodes(ctx, func(t kmsg.MetadataResponseTopic) bool {
		isLedByOther := func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Partition == s.Partition && p.Leader != s.To
		}
		return *t.Topic != s.Topic || !slices.ContainsFunc(t.Partitions, isLedByOther)
	})
}
