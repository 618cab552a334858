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
}

// trustingCustodian stands in where Options has none.
type trustingCustodian struct{}

func (trustingCustodian) Release(_ *log.Log, to protocol.Offset) protocol.Offset { return to }
func (trustingCustodian) Retire(_ *log.Log, release func())                      { release() }

var _ log.Custodian = (*observer)(nil)

func (o *observer) Release(l *log.Log, to protocol.Offset) protocol.Offset {
	return o.manager.custodian.Release(l, to)
}

// leftTiered returns the topic of a replica that was reassigned away from this broker, if that topic is tiered. The
// new replicas begin at the tiered end, so this one may have the last copy of a lost object's records.
func (m *Manager) leftTiered(img *image.Image, id protocol.TopicID, partition int32) *image.Topic {
	t, state := img.TopicByID(id), img.Partition(id, partition)
	if state == nil || slices.Contains(state.Replicas, m.broker) || !config.Tiered(img.Config(config.Topic, t.Name)) {
		return nil
	}
	return t
}

// discard has the log of a former replica deleted, as soon as the custodian allows.
func (m *Manager) discard(l *log.Log) {
	if m.leftTiered(m.Newest(), l.TopicID(), l.TopicPartition().Partition) == nil {
		m.deletions.add(l)
		return
	}
	m.deletions.hold(l)
	m.custodian.Retire(l, func() { m.deletions.release(l) })
}

// strayObserver observes a tiered log that waits for its deletion.
type strayObserver struct {
	log.NopObserver
	log.Custodian
}

// openStray opens a directory that the metadata does not assign to this broker.
func (m *Manager) openStray(img *image.Image, f log.Folder) (*log.Log, error) {
	tp := protocol.TopicPartition{Topic: f.Topic, Partition: f.Partition}
	t := m.leftTiered(img, f.ID, f.Partition)
	if t == nil {
		return m.store.Open(tp, f.ID, log.DefaultConfig(), log.NopObserver{})
	}
	settings := m.topicSettings(img, t)
	return m.store.Open(tp, f.ID, settings.logConfig(f.Partition), strayObserver{Custodian: m.custodian})
}
