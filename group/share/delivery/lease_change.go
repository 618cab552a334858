package delivery

// This file changes leases and purges partitions.

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/async"
	"ottla/internal/meta/lease"
	"ottla/protocol"
)

// ChangeLeases implements lease.Leader.
func (m *Manager) ChangeLeases(ctx context.Context, group string, changes []lease.Change) []error {
	errs, refusal := make([]error, len(changes)), m.checkLeases()
	byPartition := map[protocol.TopicIDPartition][]int{}
	for i, c := range changes {
		if errs[i] = cmp.Or(refusal, checkChange(c)); errs[i] == nil {
			byPartition[c.Partition] = append(byPartition[c.Partition], i)
		}
	}
	async.EachEntry(byPartition, func(id protocol.TopicIDPartition, indexes []int) {
		err := m.changeDurably(ctx, group, id, func(p *partition, now int64) (write uint64) {
			p.leases.askedAt = p.usedAt
			for _, i := range indexes {
				w, err := p.changeLease(now, changes[i])
				write, errs[i] = max(write, w), err
			}
			return write
		})
		for _, i := range indexes {
			errs[i] = cmp.Or(err, errs[i])
		}
	})
	return errs
}

func (p *partition) changeLease(now int64, c lease.Change) (write uint64, err error) {
	if c.Seal != p.seal(c.Receipt) {
		return 0, lease.ErrStale
	}
	return p.machine.ChangeLease(now, c)
}

func checkChange(c lease.Change) error {
	if c.Action < lease.Accept || c.Action > lease.Return {
		return protocol.Errorf(kerr.InvalidRequest, "Unknown action %d on a lease.", c.Action)
	}
	return checkDuration(c.Duration)
}

// Purge implements lease.Leader.
func (m *Manager) Purge(ctx context.Context, group string, id protocol.TopicIDPartition) error {
	if err := m.claim(ctx, group, id); err != nil {
		return err
	}
	p, err := m.partition(group, id)
	if err != nil {
		return err
	}
	if _, err := p.awaitHighWatermark(); err != nil {
		return err
	}
	return m.changeDurably(ctx, group, id, func(p *partition, now int64) uint64 { return p.machine.Purge(now) })
}

// changeDurably waits for a partition to be ready, applies a change once, and waits for the write that it returns.
// Without a write it waits for a confirmation, because a deposed leader would refuse the receipts of the next one.
func (m *Manager) changeDurably(
	ctx context.Context, group string, id protocol.TopicIDPartition, apply func(p *partition, now int64) uint64,
) error {
	p, err := m.awaitPartition(ctx, group, id)
	if err != nil {
		return err
	}
	var write uint64
	outcome := p.startChange(func(now int64) uint64 {
		write = apply(p, now)
		return write
	})
	if err := awaitOutcome(ctx, outcome); err != nil || write != 0 {
		return err
	}
	if err := p.awaitState(ctx, time.Now().Add(stateWait), m.ticks.Add(1)); err != errUnloaded {
		return err
	}
	return kerr.NotLeaderForPartition
}

// startChange applies a change that returns the ID of its write, or 0. The channel gets the outcome.
func (p *partition) startChange(apply func(now int64) uint64) <-chan error {
	outcome := make(chan error, 1)
	p.change(func(now int64) (uint64, error) { return apply(now), nil }, func(err error) {
		// Unlike a member's locks, leases survive a reload, which also finds out if the state was deleted.
		if errors.Is(err, kerr.InvalidRecordState) || errors.Is(err, kerr.UnknownServerError) {
			err = protocol.Errorf(kerr.NotLeaderForPartition, "%s", *protocol.ErrorMessage(err))
		}
		outcome <- err
	})
	return outcome
}

func awaitOutcome(ctx context.Context, outcome <-chan error) error {
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
