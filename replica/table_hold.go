package replica

// This file makes retention and compaction wait for the topic's Iceberg table, on every replica. The position
// comes from the newest image. No log is open before the first one, so nothing is deleted without it.

import (
	"log/slog"

	"ottla/controller/image"
	"ottla/internal/storage/iceberg/state"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
)

var _ log.Holder = (*observer)(nil)

// Hold returns the position of the topic's table.
func (o *observer) Hold(l *log.Log) log.Hold {
	img := o.manager.Newest()
	if config.TableMode(img.Config(config.Topic, o.name)) == config.TableDisabled {
		return log.Hold{Offset: log.NotHeld}
	}
	at := state.Start // also for the table that follows a dropped one
	if t := img.Table(l.TopicID()); t != nil && !t.Dropped {
		at = t.Position(l.TopicPartition().Partition)
	}
	return log.Hold{Offset: at.Offset, Epoch: at.Epoch}
}

// HeldFrom returns the first offset that the topic's table still needs, or log.NotHeld. DeleteRecords ignores it.
func (p *Partition) HeldFrom() protocol.Offset { return p.log.HeldFrom() }

// followTables lets mirrored partitions delete what their tables have released. A copier reports each log start
// offset of its source only once, whereas retention and compaction look again by themselves.
func (m *Manager) followTables(img *image.Image, d *image.Delta) {
	for _, id := range d.Tables {
		m.resumeSourceStart(img, id)
	}
	for _, c := range d.Configs {
		if t := img.Topic(c.Name); t != nil && c.Scope == config.Topic {
			m.resumeSourceStart(img, t.ID)
		}
	}
}

func (m *Manager) resumeSourceStart(img *image.Image, id protocol.TopicID) {
	if img.MirroredTopic(id) == nil {
		return
	}
	for _, p := range m.table.topic(id) {
		if p == nil || !p.begun.Load() {
			continue
		}
		if err := p.followSourceStart(p.committedSourceStart()); err != nil {
			m.logger.Warn("cannot follow the log start offset of the mirror's source",
				slog.String("partition", p.log.TopicPartition().String()), slog.Any("error", err))
		}
	}
}
