package delivery

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/deadletter"
	"ottla/group/share/queue"
	"ottla/group/share/state"
	"ottla/protocol"
	"ottla/protocol/sharefetch"
)

// storage is a partition's side of its stored state. The partition's lock guards it.
type storage struct {
	epochs state.Epochs
	writes int // that the machine asked for, and that are under way
	// answers wait for writes that the machine has not offered yet.
	answers []answer
	// confirmed is the tick at which the latest successful call to the coordinator started: the state
	// had been neither reset nor deleted by then. confirmedAt is when that call ended.
	confirmed   uint64
	confirmedAt time.Time
	confirming  bool // an empty write is under way
	// retryAt holds back the next empty write after one has failed.
	retryAt time.Time
}

// answer tells a client the outcome of the write with this ID. done must not block.
type answer struct {
	write uint64
	done  func(error)
}

// acknowledge applies a member's acknowledgements. It calls done once, when they are durable or have
// failed; possibly with the partition's lock held.
func (p *partition) acknowledge(member string, batches []sharefetch.Batch, done func(error)) {
	acks := make([]queue.Ack, len(batches))
	for i, b := range batches {
		acks[i] = queue.Ack(b)
	}
	p.change(func(now int64) (uint64, error) { return p.machine.Acknowledge(now, member, acks) }, done)
}

// change applies a client's change to the machine, and calls done as acknowledge does.
func (p *partition) change(apply func(now int64) (write uint64, err error), done func(error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if !p.refresh(now) {
		if p.err != nil && p.err != errUnloaded {
			done(p.err)
		} else {
			done(protocol.Errorf(kerr.InvalidRecordState, "The locks were lost when the partition was reloaded."))
		}
		return
	}
	p.usedAt = now
	if write, err := apply(now.UnixMilli()); err != nil || write == 0 {
		done(err)
	} else {
		p.answers = append(p.answers, answer{write, done})
	}
	p.settle(now)
	p.signal()
}

// startWrites sends the machine's updates to the coordinator. The caller holds mu.
func (p *partition) startWrites(now time.Time) {
	for {
		w, ok := p.machine.TakeWrite(now.UnixMilli())
		if !ok {
			return
		}
		n := 0
		for n < len(p.answers) && p.answers[n].write <= w.ID {
			n++
		}
		answers, tick := slices.Clone(p.answers[:n]), p.m.ticks.Load()
		p.answers = slices.Delete(p.answers, 0, n)
		p.writes++
		p.m.o.States.Write(p.key, p.epochs, w.Update, func(err error) {
			err = storageError(err)
			p.written(w, tick, err)
			for _, a := range answers {
				a.done(err)
			}
		})
	}
}

func (p *partition) written(w queue.Write, tick uint64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.writes--
	p.heard(tick, err)
	if now := time.Now(); p.refresh(now) {
		p.machine.Written(now.UnixMilli(), w, err)
		p.settle(now)
		p.signal()
	}
}

// confirm asks the coordinator whether the state is still the one that was loaded. The caller holds mu.
func (p *partition) confirm(now time.Time) {
	// The end of a write, and retryAt, wake the requests that wait. A state that was never confirmed
	// waits for the write of its start offset, which the machine repeats.
	if p.confirming || p.writes > 0 || now.Before(p.retryAt) || p.confirmedAt.IsZero() {
		return
	}
	p.confirming = true
	tick := p.m.ticks.Load()
	p.m.o.States.Write(p.key, p.epochs, state.Update{StartOffset: protocol.NoOffset}, func(err error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.confirming = false
		p.heard(tick, storageError(err))
	})
}

// heard notes the outcome of a write that began at the given tick. The caller holds mu.
func (p *partition) heard(tick uint64, err error) {
	switch {
	case err == nil:
		p.confirmed, p.confirmedAt = max(p.confirmed, tick), time.Now()
	case errors.Is(err, kerr.CoordinatorNotAvailable):
		if p.retryAt = time.Now().Add(reloadPause); p.machine != nil {
			p.timer.setBy(p.m.timers, p, p.retryAt)
		}
	default: // fenced, reset or deleted: the next load finds out which
		p.drop(errUnloaded)
	}
	p.wakeStalled()
}

// storageError converts an error of the coordinator into the one that Kafka gives a share consumer.
func storageError(err error) error {
	switch {
	case err == nil, errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.GroupIDNotFound):
		return err
	case errors.Is(err, kerr.FencedLeaderEpoch), errors.Is(err, kerr.FencedStateEpoch):
		return protocol.Errorf(kerr.NotLeaderForPartition, "%s", *protocol.ErrorMessage(err))
	case errors.Is(err, kerr.CoordinatorNotAvailable), errors.Is(err, kerr.NotCoordinator),
		errors.Is(err, kerr.CoordinatorLoadInProgress), errors.Is(err, context.Canceled):
		return kerr.CoordinatorNotAvailable
	}
	return protocol.Errorf(kerr.UnknownServerError, "%s", *protocol.ErrorMessage(err))
}

// startDeadLetters hands the machine's dead letters to the writer. The caller holds mu.
func (p *partition) startDeadLetters() {
	ranges := p.machine.TakeDeadLetters()
	if len(ranges) == 0 {
		return
	}
	p.m.o.DeadLetters.Write(p.ctx, deadletter.Letters{Key: p.key, Ranges: ranges}, func(err error) {
		// The writer gives up only when the partition is dropped or the broker stops. The ranges are
		// stored as Archiving, so the next leader writes them.
		if err == nil {
			p.update(func(now int64) { p.machine.DeadLettered(now, ranges) })
		}
	})
}
