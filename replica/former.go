package replica

// This file decides whether a broker may continue a log that it still has from an earlier assignment.
//
// Such a log may lack records below its local start that the store no longer has, or may have lost its log start
// offset. As a leader it would then take those records for deleted. It is given up, and the replica starts empty.

import (
	"errors"
	"fmt"
	"slices"

	"ottla/controller/image"
	"ottla/protocol"
)

// errAwaitsLeader says that a log stays untouched until its partition has a leader, since it may be the best copy.
var errAwaitsLeader = errors.New("the partition has no leader")

// removeOutdated deletes the log of a replica that is being copied, or sets it aside, if it must not be continued.
func (m *Manager) removeOutdated(t *image.Topic, partition int32, settings topicSettings) error {
	state, tp := &t.Partitions[partition], protocol.TopicPartition{Topic: t.Name, Partition: partition}
	if !m.isCopying(state) {
		return nil
	}
	tiered, switchedOff := settings.log.Tiering.Enabled, m.Newest().TieringWasSwitchedOff(t.Name)
	switch {
	case !tiered && !switchedOff:
		return nil
	case switchedOff && state.Leader == protocol.NoBroker:
		return errAwaitsLeader
	}
	p := m.deletions.takeHeld(tp, t.ID)
	if p == nil {
		m.vacate(tp)
	}
	exists, checkpointed := m.o.Store.HasDirectory(tp)
	if p == nil {
		if !exists || (checkpointed && !switchedOff) {
			return nil
		}
		p, settings.log = m.newPartition(t), settings.logConfig(partition)
		settings.keepAsTiered()
		var err error
		if p.log, err = m.opened(tp, t, settings, p); err != nil {
			return err
		}
	}
	// A directory without checkpoints is what an interrupted deletion has left. A former replica has had no part in
	// the agreement on the log start when tiering was switched off.
	outdated := (exists && !checkpointed) || (switchedOff && p.lacksTieredRecords())
	if !outdated {
		m.deletions.hold(p) // for takeBack
		return nil
	}
	if err := m.deleteLog(p.log); err != nil {
		return fmt.Errorf("an outdated log is in the way; remove the cause, and restart the broker: %w", err)
	}
	return nil
}

// isCopying reports whether this broker's replica is being copied, and cannot be elected yet.
func (m *Manager) isCopying(state *image.Partition) bool {
	eligible := slices.Contains(state.ISR, m.o.Broker) || slices.Contains(state.ELR, m.o.Broker)
	return !eligible && state.Directories[slices.Index(state.Replicas, m.o.Broker)] == image.Copying
}

// missedSwitchOff reports whether img may combine three changes for an open replica, as a snapshot does: it was moved
// away, tiering was switched off, and it was assigned again.
func (m *Manager) missedSwitchOff(img *image.Image, t *image.Topic, partition int32) bool {
	was := m.image.Load()
	if was == nil || !m.isCopying(&t.Partitions[partition]) || !img.TieringWasSwitchedOff(t.Name) {
		return false
	}
	wasTiered, isTiered := tieredTopic(was, t.ID) != nil, tieredTopic(img, t.ID) != nil
	return wasTiered && (!isTiered || was.TieringActivations(t.Name) != img.TieringActivations(t.Name))
}

// lacksTieredRecords reports whether the local start is above the log start. A log that cannot be loaded counts too.
func (p *Partition) lacksTieredRecords() bool {
	_, err := p.log.OpenTransactions() // loads the log
	return err != nil || p.log.LocalStartOffset() > p.log.LogStartOffset()
}
