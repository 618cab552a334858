package replica

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"ottla/protocol"
)

const maxPossibleDoubles = 20

// PossibleDouble is a batch in a restored topic that was stored although it may be a retry. The same then holds for
// the batches that its producer had in flight behind it.
type PossibleDouble struct {
	Partition protocol.TopicIDPartition // a merge stores it before the topic has its name
	Offset    protocol.Offset
	At        time.Time
}

type possibleDoubles struct {
	mu     sync.Mutex
	latest []PossibleDouble
}

// PossibleDoubles returns the latest ones that this process has appended.
func (m *Manager) PossibleDoubles() []PossibleDouble {
	m.doubles.mu.Lock()
	defer m.doubles.mu.Unlock()
	return slices.Clone(m.doubles.latest)
}

func (p *Partition) reportPossibleDouble(id protocol.ProducerID, offset protocol.Offset) {
	tp, d := p.log.TopicPartition(), &p.manager.doubles
	double := PossibleDouble{protocol.TopicIDPartition{ID: p.log.TopicID(), Partition: tp.Partition}, offset, time.Now()}
	p.manager.o.Logger.Warn("possible double: this batch and its producer's next four may repeat earlier records",
		slog.String("partition", tp.String()), slog.Int64("offset", int64(offset)), slog.Int64("producer_id", int64(id)))
	d.mu.Lock()
	defer d.mu.Unlock()
	d.latest = append(d.latest[max(0, len(d.latest)+1-maxPossibleDoubles):], double)
}
