package delivery

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/queue"
	"ottla/group/share/state"
	"ottla/internal/base/retry"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
)

// reloadPause is the time between two attempts to load a partition.
const reloadPause = 200 * time.Millisecond

// load reads the stored state, which fences earlier leaders, and creates the machine.
func (p *partition) load() {
	tick := p.m.ticks.Load()
	epoch, resetOffset := p.log.Offsets().Epoch, protocol.NoOffset
	stored, err := p.m.o.States.Read(p.ctx, p.key, epoch)
	stateless := errors.Is(err, kerr.InvalidRequest)
	var claimed []state.Range
	if isRedrivePosition(p.key.Group) { // the machine gets only the finished offsets
		claimed, stored.Pending = stored.Pending, nil
	}
	if slices.ContainsFunc(stored.Pending, func(r state.Range) bool { return r.Revision != 0 }) {
		p.configs.leasing.Store(true)
	}
	group := p.configs.get(p.m.o.Cluster(), p.key.Group)
	if err != nil {
		err = storageError(err)
	} else if stored.StartOffset == protocol.NoOffset {
		resetOffset, err = p.firstOffset(group)
	} else {
		err = p.checkTruncation(stored, epoch)
	}
	if errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, kerr.OffsetNotAvailable) {
		// The Java consumer fails on the first of these errors, so fetches keep waiting instead.
		retry.Sleep(p.ctx, reloadPause)
		err = errUnloaded
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil || p.err != nil {
		p.leases.stateless = stateless
		p.drop(err)
		return
	}
	p.epochs = stored.Epochs(epoch)
	p.claim.restore(claimed)
	if stored.StartOffset != protocol.NoOffset {
		// Otherwise the write of the start offset confirms the state. Delivering before it is durable
		// could lose records, because the next leader would choose a later offset.
		p.confirmed, p.confirmedAt = tick, time.Now()
	}
	p.machine = queue.New(stored, resetOffset, group.Settings, p.m.budget)
	if now := time.Now(); p.refresh(now) {
		p.settle(now)
		p.wakeAll()
	}
}

// firstOffset is where a partition without a start offset starts. Kafka's tools delete a queue's group and leave its
// configs, so a consumer can bring the queue back. It must not get the deleted queue's records again.
func (p *partition) firstOffset(group *groupConfig) (protocol.Offset, error) {
	first, err := p.resetOffset(group.offsetReset)
	if err != nil || group.predecessor == "" {
		return first, err
	}
	end, err := p.awaitHighWatermark()
	deleted, _ := config.ParsePredecessor(group.predecessor) // the controller has checked it
	return max(first, protocol.Offset(deleted.End(p.key.TopicID.String(), p.key.Partition, int64(end)))), err
}

// resetOffset applies share.auto.offset.reset.
func (p *partition) resetOffset(strategy string) (protocol.Offset, error) {
	if strategy == "earliest" {
		return p.log.Offsets().LogStart, nil
	}
	end, err := p.awaitHighWatermark()
	duration, byDuration := config.ShareResetDuration(strategy)
	if err != nil || !byDuration {
		return end, err
	}
	since := max(0, time.Now().Add(-duration).UnixMilli())
	var found log.TimestampOffset
	err = untilLoaded(p.ctx, func() (err error) {
		found, err = p.log.OffsetForTimestamp(since, 0)
		return err
	})
	if errors.Is(err, kerr.KafkaStorageError) {
		retry.Sleep(p.ctx, failurePause) // the next fetch loads the partition again
	}
	if err != nil || found.Offset == protocol.NoOffset {
		return end, err
	}
	return found.Offset, nil
}

// awaitHighWatermark returns the high watermark once it covers what producers were told is written.
// A new leader's may be too low at first (KIP-207).
func (p *partition) awaitHighWatermark() (protocol.Offset, error) {
	const step, steps = 5 * time.Millisecond, 200
	promised := p.log.Promised()
	for range steps {
		if o := p.log.Offsets(); o.HighWatermark >= max(promised, o.EpochStart) {
			return o.HighWatermark, nil
		}
		retry.Sleep(p.ctx, step)
	}
	return protocol.NoOffset, kerr.OffsetNotAvailable
}
