package replica

// This file makes retention, compaction and deletions wait for the topic's Iceberg table, on every replica. The
// position comes from the newest image. No log is open before the first one, so nothing is deleted without it.

import (
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/meta/iceberg/state"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
	"ottla/protocol/config"
)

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

// MayExpire implements log.Keeper.
func (o *observer) MayExpire(l *log.Log, below protocol.Offset) protocol.Offset {
	if o.manager.o.MayExpire == nil {
		return below
	}
	return o.manager.o.MayExpire(o.manager.Newest(), l, below)
}

// HeldFrom returns the first offset that the topic's table still needs, or log.NotHeld.
func (p *Partition) HeldFrom() protocol.Offset { return p.log.HeldFrom() }

func (p *Partition) tableBehind(before protocol.Offset) error {
	tp := p.log.TopicPartition()
	return &protocol.TableBehindError{Before: before, Cause: protocol.Errorf(kerr.PolicyViolation,
		"the Iceberg table lacks records of %s below offset %d, because it is behind or a transaction is open; see "+
			"`ottla storage status %s`. To give those records up, set the topic's %s to disabled, or add --force to "+
			"`ottla topic trim`",
		tp, before, tp.Topic, config.IcebergMode)}
}

// beginAppend returns the topic's Closing, if it has one. Otherwise the caller must call endAppend, and a Closing that
// begins meanwhile cannot drain until then.
func (p *Partition) beginAppend() *state.Closing {
	if closing := p.closing(); closing != nil { // so that producers which retry do not hold the table up
		return closing
	}
	p.appending.Add(1) // before the lookup, so either this sees the Closing, or Reader.Offsets sees this
	closing := p.closing()
	if closing != nil {
		p.endAppend()
	}
	return closing
}

func (p *Partition) endAppend() { p.appending.Add(-1) }

// closing runs twice for each append, so it looks an open topic up only once in each image.
func (p *Partition) closing() *state.Closing {
	img := p.manager.Newest()
	if img.TableCount() == 0 || p.openAt.Load() == int64(img.Offset()) {
		return nil
	}
	closing := img.TableClosing(p.log.TopicID())
	if closing == nil {
		p.openAt.Store(int64(img.Offset()))
	}
	return closing
}

// continuesTransaction reports whether a batch belongs to a transaction that is open here. That may go on during a
// state.Closing, because the table waits for its end.
func (p *Partition) continuesTransaction(records []byte) bool {
	var h batch.Header
	if batch.ParseHeader(records, &h) != nil || !h.Attributes.Transactional() {
		return false
	}
	producers, err := p.log.Producers()
	return err == nil && slices.ContainsFunc(producers, func(i producer.Info) bool {
		return i.ID == h.ProducerID && i.TxnFirst != protocol.NoOffset
	})
}

// closed returns an error that producers retry, in case the topic stays.
func (p *Partition) closed() error {
	return protocol.Errorf(kerr.NotEnoughReplicas, "%s takes no records while its topic is being deleted",
		p.log.TopicPartition())
}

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
			m.o.Logger.Warn("cannot follow the log start offset of the mirror's source",
				slog.String("partition", p.log.TopicPartition().String()), slog.Any("error", err))
		}
	}
}
