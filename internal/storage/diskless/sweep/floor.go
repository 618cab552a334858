package sweep

// This file finds the storage epoch below which no shared object is needed.

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/meta/trash"
	"ottla/internal/storage/sabotage"
	"ottla/log/batch"
	"ottla/protocol"
)

// partition is a partition as one image has it.
type partition struct {
	*image.Partition
	id   protocol.TopicIDPartition
	name protocol.TopicPartition
}

// partitionsOf yields the partitions of the topics that wanted accepts.
func partitionsOf(img *image.Image, wanted func(topic string) bool) iter.Seq[partition] {
	return func(yield func(partition) bool) {
		for t := range img.Topics() {
			if !wanted(t.Name) {
				continue
			}
			for n := range int32(len(t.Partitions)) {
				id := protocol.TopicIDPartition{ID: t.ID, Partition: n}
				if !yield(partition{&t.Partitions[n], id, protocol.TopicPartition{Topic: t.Name, Partition: n}}) {
					return
				}
			}
		}
	}
}

func isCatalog(topic string) bool { return topic == protocol.CatalogTopic }

// raiseFloor asks the replicas, and then has the journal record what their answers rest on. A partition that
// fails keeps the floor that it had, so the partitions need not all succeed in the same round.
func (s *Sweeper) raiseFloor(ctx context.Context) (failure error) {
	replicas := s.newPoll(ctx, askPointers)
	before := replicas.image
	accepted := batch.StorageEpoch(before.StorageEpoch() - 1)
	if sabotage.On(sabotage.SweepAcceptedEpoch) {
		accepted += 2
	}
	oldest, longest := map[protocol.TopicIDPartition]batch.StorageEpoch{}, hold{epoch: accepted}
	for p := range partitionsOf(before, before.HasPointers) {
		h, err := s.oldestPointer(replicas, p, accepted)
		oldest[p.id] = h.epoch
		if trash.IsHiddenName(p.name.Topic) {
			continue // its hold ends with its time in the trash, so no operator has to act
		}
		failure = cmp.Or(failure, err)
		if h.epoch < longest.epoch {
			longest = h
		}
	}
	leaders, err := s.journalCatalog(ctx, before.StorageEpoch()+1)
	if err != nil {
		return cmp.Or(failure, err)
	}
	floors, lowest := map[protocol.TopicIDPartition]batch.StorageEpoch{}, accepted
	for p := range partitionsOf(leaders.image, leaders.image.HasPointers) {
		floor, asked := oldest[p.id]
		if !asked { // it is newer than the storage epoch
			floor = accepted
		} else if _, err := leaders.answer(p.Leader, p); err != nil {
			floor = 0
			if !trash.IsHiddenName(p.name.Topic) {
				failure = cmp.Or(failure, err)
			}
		}
		floors[p.id] = max(floor, s.floors[p.id])
		lowest = min(lowest, floors[p.id])
	}
	s.floors, s.floor = floors, max(s.floor, lowest)
	if failure != nil {
		return failure
	}
	return s.checkOverdue(longest, accepted)
}

// hold is the oldest storage epoch that a replica refers to.
type hold struct {
	epoch     batch.StorageEpoch
	partition partition
	broker    protocol.BrokerID
}

// holdGrace outlasts a transaction with the default transaction.max.timeout.ms, and its upload.
const holdGrace = 30 * time.Minute

// checkOverdue returns an error for a hold that an upload should have ended long ago. It takes the age from the
// storage epochs, which outlast a change of the sweeper.
func (s *Sweeper) checkOverdue(h hold, accepted batch.StorageEpoch) error {
	v := s.o.Settings()
	interval := v.Millis("ottla.diskless.sweep.interval.ms")
	planned := v.Millis("ottla.storage.upload.interval.ms")/interval + holdGrace/interval
	switch p := h.partition; {
	case int64(accepted-h.epoch) <= int64(planned):
		return nil
	case s.o.Image().CutOff(h.broker):
		return fmt.Errorf("broker %d cannot use the store, so it cannot confirm that the records of %s are tiered; "+
			"`ottla storage check` names the cause. Or stop that broker, and the sweep goes on without it",
			h.broker, p.name)
	case h.broker == p.Leader:
		return fmt.Errorf("%s needs them for old records that are not tiered, for example behind an open "+
			"transaction; `ottla storage status %s` says what it waits for", p.name, p.name.Topic)
	default:
		return fmt.Errorf("the replica of %s on broker %d needs them until it catches up with its leader",
			p.name, h.broker)
	}
}

// oldestPointer returns the oldest storage epoch that a replica of p refers to or accepts, and 0 with an error.
func (s *Sweeper) oldestPointer(replicas *poll, p partition, accepted batch.StorageEpoch) (hold, error) {
	oldest := hold{accepted, p, p.Leader}
	for i, broker := range p.Replicas {
		// A restore or recovery leaves empty replicas on brokers that do not exist.
		vacant := p.Directories[i] == image.Copying && replicas.image.Broker(broker) == nil
		if vacant || p.Directories[i] == image.Lost ||
			sabotage.On(sabotage.SweepAsksOnlyISR) && !slices.Contains(p.ISR, broker) {
			continue
		}
		if skip, err := s.absent.check(replicas.image, p, broker); err != nil {
			return hold{}, err
		} else if skip {
			continue
		}
		a, err := replicas.answer(broker, p)
		if err != nil {
			return hold{}, err
		}
		if a.Oldest < oldest.epoch || a.Oldest == oldest.epoch && broker == p.Leader {
			oldest = hold{a.Oldest, p, broker}
		}
	}
	return oldest, nil
}

// journalCatalog makes sure that every restore knows the deleted topics, and the tiered ends from which the replicas
// have counted. Raising the storage epoch first shows who leads the catalog since those were committed.
func (s *Sweeper) journalCatalog(ctx context.Context, nextEpoch int32) (*poll, error) {
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := s.o.RaiseEpoch(limited, nextEpoch); err != nil {
		return nil, fmt.Errorf("raise the storage epoch: %w", err)
	}
	leaders := s.newPoll(ctx, flushJournal)
	if err := leaders.replyOf(s.o.Broker).err; err != nil {
		return nil, err
	}
	for shard := range partitionsOf(leaders.image, isCatalog) {
		if _, err := leaders.answer(shard.Leader, shard); err != nil {
			return nil, err
		}
	}
	return leaders, nil
}
