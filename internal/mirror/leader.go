package mirror

// This file has what a broker does for the partitions that it leads.

import (
	"errors"
	"iter"
	"time"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/promotion"
	"ottla/protocol"
	"ottla/replica"
)

// led yields the partitions of topics that this broker leads.
func (m *session) led(topics []*state.Topic) iter.Seq2[*state.Topic, protocol.TopicIDPartition] {
	return func(yield func(*state.Topic, protocol.TopicIDPartition) bool) {
		img := m.Image()
		for _, t := range topics {
			local := img.TopicByID(t.ID)
			for i := 0; local != nil && i < len(local.Partitions); i++ {
				id := protocol.TopicIDPartition{ID: t.ID, Partition: int32(i)}
				if local.Partitions[i].Leader == m.link.Broker && !yield(t, id) {
					return
				}
			}
		}
	}
}

func (m *session) localProgress(names []string) (partitions []api.Partition) {
	for t, id := range m.led(m.mirrored(names)) {
		partitions = append(partitions, m.progressOf(t, id))
	}
	return partitions
}

func (m *session) progressOf(t *state.Topic, id protocol.TopicIDPartition) api.Partition {
	p, known := m.copier.Progress(id)
	if !known { // the copier has yet to see the image
		return unknownProgress(protocol.TopicPartition{Topic: t.Name, Partition: id.Partition}, "")
	}
	if p.ForeignEnd = protocol.NoOffset; p.SourceEnd >= 0 {
		p.ForeignEnd = m.forwarder.ForeignEnd(id, p.SourceEnd)
	}
	m.foreign.observe(id, &p, time.Now())
	return p
}

func (m *session) obey(orders []promotion.Order) (answers []promotion.Answer) {
	for _, o := range orders {
		t := m.Image().MirroredTopic(o.Topic)
		if !t.Mirrored() || m.ctx.Err() != nil { // a replaced session would freeze the wrong copier
			continue
		}
		for _, id := range m.led([]*state.Topic{t}) {
			if log, err := m.service.broker.Replicas.Mirrored(id.ID, id.Partition); err != nil {
				p := protocol.TopicPartition{Topic: t.Name, Partition: id.Partition}
				answers = append(answers, promotion.Answer{Partition: p, Waiting: err.Error()})
			} else {
				answers = append(answers, promotion.Obey(o, t, id.Partition, leader{m, t, id, log}))
			}
		}
	}
	return answers
}

// leader implements promotion.Leader.
type leader struct {
	*session
	topic *state.Topic
	id    protocol.TopicIDPartition
	log   *replica.MirroredLeader
}

var errLeaderChanged = errors.New("the leader has changed")

func (l leader) Forwarding() bool { return l.forwarder.Busy(l.id) }

func (l leader) Freeze(version protocol.Offset) { l.copier.Freeze(l.id, version) }

// Progress takes from the log itself all that the promotion's safety rests on.
func (l leader) Progress() (api.Partition, error) {
	p := l.progressOf(l.topic, l.id)
	open, err := l.log.OpenTransactions()
	offsets := l.log.Offsets()
	if offsets.Epoch == protocol.NoLeaderEpoch {
		return p, errLeaderChanged
	}
	p.LeaderEpoch, p.End, p.Committed = offsets.Epoch, offsets.LogEnd, offsets.HighWatermark
	p.OpenTransactions = int32(len(open))
	return p, err
}

func (l leader) Abort() (protocol.Offset, int32, error) {
	if _, err := l.log.AbortOpenTransactions(); err != nil {
		return 0, 0, err
	}
	return l.log.CopiedEnd()
}
