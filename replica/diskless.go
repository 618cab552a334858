package replica

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/replica/sabotage"
)

func (o *observer) Resolver() log.Resolver { return o.manager.tiered.resolver }

// AcceptedEpoch leaves an object one storage epoch for its upload.
func (o *observer) AcceptedEpoch() batch.StorageEpoch {
	if sabotage.On(sabotage.AcceptExpiredPointers) {
		return 0
	}
	return batch.StorageEpoch(o.manager.Newest().StorageEpoch() - 1)
}

// HasPointers reports whether the topic is or was diskless, so that any read may be pending.
func (p *Partition) HasPointers() bool { return p.log.Config().Diskless.Pointers }

// Prepare is log.Log.Prepare. It works on a follower too.
func (p *Partition) Prepare(records []byte, h *batch.Header, c batch.Checker, info *log.AppendInfo) ([]byte, error) {
	return p.log.Prepare(records, h, c, info)
}

// AdmitStrictly is log.Log.AdmitStrictly.
func (p *Partition) AdmitStrictly(h *batch.Header) error { return p.log.AdmitStrictly(h) }

// KnowsProducer is log.Log.KnowsProducer.
func (p *Partition) KnowsProducer(id protocol.ProducerID) bool { return p.log.KnowsProducer(id) }

// HasBatch is log.Log.HasBatch.
func (p *Partition) HasBatch(id batch.Identity) bool { return p.log.HasBatch(id) }

// OldestPointer is log.Log.OldestPointer of the local replica, which must lead or follow in the given leader epoch
// throughout. It loads the log. It fails for a held leader, which may yet take pointers from the journal.
//
// Errors: those of Leader and of log.Log.OldestPointer.
func (m *Manager) OldestPointer(id protocol.TopicIDPartition, epoch protocol.LeaderEpoch) (batch.StorageEpoch, error) {
	p := m.table.partition(id.ID, id.Partition)
	if p == nil {
		return 0, m.missing(id.ID, id.Partition)
	}
	if err := p.checkWritersOf(epoch); err != nil {
		return 0, err
	}
	oldest, err := p.log.OldestPointer()
	if err != nil {
		return 0, err
	}
	return oldest, p.checkWritersOf(epoch)
}

// checkWritersOf returns an error unless the replica is in a leader epoch, and can get no more records from the
// leader of an earlier one.
func (p *Partition) checkWritersOf(epoch protocol.LeaderEpoch) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	current, f := p.currentEpoch(), p.follower.Load()
	if f != nil {
		current = f.epoch
	}
	switch {
	case current != epoch || epoch == protocol.NoLeaderEpoch:
		return protocol.Errorf(kerr.NotLeaderForPartition, "this broker neither leads nor follows %s in leader epoch %d",
			p.log.TopicPartition(), epoch)
	case p.flags.has(heldLeader):
		return p.heldError(kerr.NotLeaderForPartition)
	case p.exclusiveWrite && (f == nil || !f.begun.Load()):
		return protocol.Errorf(kerr.NotLeaderForPartition, "%s is still applying a response of its previous leader",
			p.log.TopicPartition())
	}
	return nil
}
