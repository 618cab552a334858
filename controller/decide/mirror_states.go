package decide

// This file changes the states of a mirror's topics and partitions.

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

// maxStopReason is the number of bytes that are kept of the reason for a stop, or of a warning.
const maxStopReason = 1000

func (d *decision) moveTopics(m *state.Mirror, transitions []state.Transition) error {
	for _, tr := range transitions {
		t := d.view.MirroredTopic(tr.Topic)
		if t == nil || t.Mirror != m.Name {
			return protocol.Errorf(kerr.UnknownTopicID, "Mirror %s no longer has a topic with the id %v.", m.Name, tr.Topic)
		}
		next, err := t.Next(tr, leaderEpochs(d.view.TopicByID(t.ID)), d.At, d.now.UnixMilli())
		if err != nil {
			return err
		}
		if next != t {
			d.records = append(d.records, image.MirrorTopicRecords(next)...)
		}
		if t.Mirrored() && !next.Mirrored() {
			d.promoteZones(t.ID)
		}
	}
	return nil
}

func leaderEpochs(t *image.Topic) (epochs []protocol.LeaderEpoch) {
	if t == nil { // deleted after its promotion
		return nil
	}
	for n := range t.Partitions {
		epochs = append(epochs, t.Partitions[n].LeaderEpoch)
	}
	return epochs
}

// topicCopiedBy returns the topic of a partition that m copies, or nil. A leader's report about a partition may
// arrive after its promotion or deletion.
func (d *decision) topicCopiedBy(m *state.Mirror, p protocol.TopicIDPartition) *state.Topic {
	if t := d.view.MirroredTopic(p.ID); t.Mirrored() && t.Mirror == m.Name && d.view.Partition(p.ID, p.Partition) != nil {
		return t
	}
	return nil
}

func (d *decision) stopPartitions(m *state.Mirror, stops []state.Stop) {
	for _, s := range stops {
		p, reason := s.Partition, text(s.Reason[:min(len(s.Reason), maxStopReason)])
		if t := d.topicCopiedBy(m, p); t != nil && t.Stopped[p.Partition] == "" {
			d.records = append(d.records,
				record.Of(&record.MirrorPartition{TopicId: p.ID[:], Partition: p.Partition, StopReason: reason}))
		}
	}
}

func (d *decision) noteWarnings(m *state.Mirror, warnings []state.Warning) {
	for _, w := range warnings {
		p, warning := w.Partition, text(w.Text[:min(len(w.Text), maxStopReason)])
		if t := d.topicCopiedBy(m, p); t != nil && warning != "" && warning != t.Warnings[p.Partition] {
			d.records = append(d.records,
				record.Of(&record.MirrorPartition{TopicId: p.ID[:], Partition: p.Partition, Warning: warning}))
		}
	}
}

func (d *decision) noteCompactions(m *state.Mirror, compactions []state.Compaction) {
	for _, c := range compactions {
		p := c.Partition
		if t := d.topicCopiedBy(m, p); t != nil && c.Below > t.Compacted[p.Partition] {
			d.records = append(d.records,
				record.Of(&record.MirrorPartition{TopicId: p.ID[:], Partition: p.Partition, CompactedBelow: int64(c.Below)}))
		}
	}
}

func (d *decision) noteLeftBehind(m *state.Mirror, ends []state.SourceEnd) {
	for _, e := range ends {
		p := e.Partition
		if t := d.view.MirroredTopic(p.ID); t != nil && t.Mirror == m.Name && t.RaisesLeftBehind(p.Partition, e.End) {
			d.records = append(d.records,
				record.Of(&record.MirrorPartition{TopicId: p.ID[:], Partition: p.Partition, LeftBehindEnd: int64(e.End)}))
		}
	}
}
