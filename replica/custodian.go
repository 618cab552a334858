package replica

// This file asks the custodian before a replica gives up its copy of tiered records.

import (
	"slices"

	"ottla/controller/image"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Custodian knows whether tiered storage has the records that a replica is about to delete.
type Custodian interface {
	log.Custodian
	// Retire takes the log of a tiered partition that is no longer assigned to this broker. It calls release once the
	// log may be deleted, unless the log is closed first. It must not wait.
	Retire(l *log.Log, release func())
	// MayRestartFollower reports whether a follower may give up its records, and continue at the tiered end. It must
	// not wait, and is asked again while it refuses.
	MayRestartFollower(l *log.Log) bool
}

// trustingCustodian stands in where Options has none.
type trustingCustodian struct{}

func (trustingCustodian) Release(_ *log.Log, to protocol.Offset) protocol.Offset { return to }
func (trustingCustodian) Retire(_ *log.Log, release func())                      { release() }
func (trustingCustodian) MayRestartFollower(*log.Log) bool                       { return true }

func (o *observer) Release(l *log.Log, to protocol.Offset) protocol.Offset {
	return o.manager.o.Custodian.Release(l, to)
}

// leftTiered returns the topic of a replica that was reassigned away from this broker, if that topic is tiered. The
// new replicas begin at the tiered end, so this one may have the last copy of a lost object's records.
func (m *Manager) leftTiered(img *image.Image, id protocol.TopicID, partition int32) *image.Topic {
	if state := img.Partition(id, partition); state == nil || slices.Contains(state.Replicas, m.o.Broker) {
		return nil
	}
	return tieredTopic(img, id)
}

// tieredTopic returns nil unless the topic exists and is tiered.
func tieredTopic(img *image.Image, id protocol.TopicID) *image.Topic {
	if t := img.TopicByID(id); t != nil && config.Tiered(img.Config(config.Topic, t.Name)) {
		return t
	}
	return nil
}

// isUnconfirmed reports whether a log that is being deleted may have tiered records whose copy the custodian has not
// checked. It checks only a replica that was reassigned away, and only while its log is online.
func (m *Manager) isUnconfirmed(l *log.Log) bool {
	img := m.Newest()
	t := tieredTopic(img, l.TopicID())
	if t == nil {
		return false
	}
	return l.Err() != nil || m.leftTiered(img, t.ID, l.TopicPartition().Partition) == nil
}

// discard has the log of a former replica deleted, as soon as the custodian allows.
func (m *Manager) discard(p *Partition) {
	l := p.log
	if m.leftTiered(m.Newest(), l.TopicID(), l.TopicPartition().Partition) == nil {
		m.deletions.add(l)
		return
	}
	m.deletions.hold(p)
	m.o.Custodian.Retire(l, func() { m.deletions.release(p) })
}

// takeBack returns the former replica that waits for the custodian, or nil. It goes on like one whose broker has been
// down while the partition moved away and back.
func (m *Manager) takeBack(t *image.Topic, partition int32, settings topicSettings) *Partition {
	p := m.deletions.takeHeld(protocol.TopicPartition{Topic: t.Name, Partition: partition}, t.ID)
	if p == nil {
		return nil
	}
	p.mu.Lock()
	p.flags.set(completeLog, false)
	p.mu.Unlock()
	p.log.SetConfig(settings.logConfig(partition))
	return p
}

// discardStray has a directory deleted that the metadata does not assign to this broker.
func (m *Manager) discardStray(img *image.Image, f log.PartitionDir) (err error) {
	tp := protocol.TopicPartition{Topic: f.Topic, Partition: f.Partition}
	t := m.leftTiered(img, f.ID, f.Partition)
	if t == nil {
		l, err := m.o.Store.Open(tp, f.ID, log.DefaultConfig(), log.NopObserver{})
		if err == nil {
			m.deletions.add(l)
		}
		return err
	}
	p, settings := m.newPartition(t), m.topicSettings(img, t)
	if p.log, err = m.o.Store.Open(tp, f.ID, settings.logConfig(f.Partition), (*observer)(p)); err == nil {
		m.discard(p)
	}
	return err
}
