package tier

// This file keeps what the last object's footer says about the tiered end.

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"ottla/internal/storage/object"
	"ottla/internal/storage/status"
	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/protocol"
)

const (
	footerTimeout = 2 * time.Minute
	// footerPatience is how long the last footer must be missing or corrupt before it counts as
	// lost. With their default timeouts, producers have by then stopped retrying its batches.
	footerPatience = 5 * time.Minute
)

// tail is the state of the partition at a tiered end. It never changes.
type tail struct {
	end       protocol.Offset
	producers []byte
	// Only a held leadership needs these two, so they are kept only if they were read for one.
	epochs  []checkpoint.Epoch
	aborted []segment.Aborted // those whose markers are at or after end
	trimmed bool              // the records of every object have been deleted, so there is no footer
	// lost is why the footer cannot be read. The partition goes on without its producer state, or
	// one damaged object would keep it offline or fill its disk.
	lost error
}

type tailState struct {
	known  *tail
	wanted bool     // by a held leadership or a new replica
	vital  bool     // only the footer can tell how a transaction ended, so it never counts as lost
	damage *Finding // the latest object whose footer was lost
}

func (s *tailState) set(t *tail) { s.known, s.wanted, s.vital = t, false, false }

// currentTail returns the tail at the entry's end, or nil if the footer has to be read first. The
// caller holds Manager.mu, and the entry is known.
func (p *Partition) currentTail() *tail {
	switch e, t := p.entry.Load(), p.tail.known; {
	case t != nil && t.end == e.End:
		return t
	case len(e.Ranges) == 0:
		p.tail.set(&tail{end: e.End, epochs: onlyEpoch(e.LastEpoch, e.End), trimmed: true})
		return p.tail.known
	}
	return nil
}

// onlyEpoch is the epoch history of which only the record before end is known.
func onlyEpoch(epoch protocol.LeaderEpoch, end protocol.Offset) []checkpoint.Epoch {
	if epoch < 0 {
		return nil
	}
	return []checkpoint.Epoch{{Epoch: epoch, Start: end - 1}}
}

// awaitTail ends a job that needs the last footer, and has that read.
func (p *Partition) awaitTail(vital bool) error {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	if t := p.tail.known; vital && t != nil && t.lost != nil {
		p.tail.known = nil
	}
	p.tail.wanted = p.currentTail() == nil
	p.tail.vital = vital && p.tail.wanted
	return errOvertaken
}

// AwaitsDeletion reports whether the leadership is held because a damaged object hides how a
// transaction ended. Deleting the records before the tiered end, which it returns, ends the hold.
func (p *Partition) AwaitsDeletion() (end protocol.Offset, ok bool) {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	if f := p.jobs[tailJob].failure; !p.held || !p.tail.vital || f == nil || f.cause != WaitDamaged {
		return 0, false
	}
	return p.entry.Load().End, true
}

func (p *Partition) prepareTail() func() error {
	e, f, held, vital := p.entry.Load(), p.jobs[tailJob].failure, p.held, p.tail.vital
	last := e.Ranges[len(e.Ranges)-1]
	lastAttempt := f != nil && f.cause == WaitDamaged && f.last.Sub(f.since) >= footerPatience
	return func() error {
		t, err := p.readTail(last)
		if err != nil {
			if !object.Damaged(err) {
				return failed(WaitStore, err)
			}
			// Only the cluster that owns the prefix can tell that an object is lost.
			if _, ownerErr := p.generation(); ownerErr != nil {
				return ownerErr
			}
			t = &tail{end: last.Next, epochs: onlyEpoch(last.LastEpoch, last.Next)}
			switch {
			case vital && p.lead.Leader.Log().LogStartOffset() >= last.Next:
				t.trimmed = true // the operator has deleted the records of every object
			case vital:
				return failed(WaitDamaged, fmt.Errorf("%w; "+status.UndecidedTransaction+": put it back, "+
					"move the leadership to a replica that has the marker, or delete the records before offset %d "+
					"with `ottla topic trim`, which aborts the rest of that transaction", err, last.Next))
			case !lastAttempt:
				return failed(WaitDamaged, fmt.Errorf("%w; the partition goes on without it after %.0f minutes",
					err, footerPatience.Minutes()))
			default:
				t.lost = err
				p.m.o.Logger.Error("the newest object is missing or corrupt; continuing without its producer state",
					slog.String("partition", p.name.String()), slog.Any("error", err))
			}
		}
		if !held {
			t.epochs, t.aborted = nil, nil
		}
		p.m.mu.Lock()
		defer p.m.mu.Unlock()
		if t.lost != nil {
			p.clearFailure(tailJob, false)
			p.tail.damage = &Finding{Key: object.Key(p.lead.Partition, last.ID, last.Base), id: last.ID, Err: err}
		}
		if p.entry.Load().End == t.end {
			p.tail.set(t)
		}
		return nil
	}
}

func (p *Partition) readTail(last object.Range) (*tail, error) {
	ctx, cancel := context.WithTimeout(p.ctx, footerTimeout)
	defer cancel()
	f, err := object.ReadFooter(ctx, p.m.o.Bucket, p.lead.Partition, last)
	if err != nil {
		return nil, fmt.Errorf("read the newest object: %w", err)
	}
	t := &tail{end: last.Next, producers: f.Producers, epochs: f.Epochs}
	for _, a := range f.Aborted {
		if a.Last >= t.end {
			t.aborted = append(t.aborted, a)
		}
	}
	return t, nil
}
