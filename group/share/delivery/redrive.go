package delivery

// This file keeps a redrive's progress: the finished offsets, and one claim (sharestatus.Claim).

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/state"
	"ottla/internal/meta/lease"
	"ottla/protocol"
	"ottla/protocol/sharestatus"
)

// letterClaim is the latest claim. Each of its letters is stored as an Available offset, so finishing the letter or a
// reset removes it. RetryAtMs holds the number, and FirstLeasedMs the route and the partitions, or 0 after a release.
type letterClaim struct {
	changing sync.Mutex // guards the rest once the partition is loaded, and is held across a write
	sharestatus.Claim
	revision int64 // when the claim was made, in epoch milliseconds, unless that would not raise it
	isShared bool  // another run may be sending the letters
}

func (c *letterClaim) restore(stored []state.Range) {
	c.isShared = true
	for _, r := range stored {
		c.revision = max(c.revision, r.Revision)
		for o := r.First; o <= r.Last && r.FirstLeasedMs != 0; o++ {
			c.Letters = append(c.Letters, int64(o))
			c.Number, c.Route, c.Partitions = r.RetryAtMs, uint32(r.FirstLeasedMs), int32(r.FirstLeasedMs>>32)
		}
	}
}

// finish answers a query with Finish, which durably marks dead letters as redriven or discarded.
func (p *partition) finish(ctx context.Context, q sharestatus.Query) (s sharestatus.Partition, err error) {
	if !isRedrivePosition(p.key.Group) {
		return s, protocol.Errorf(kerr.InvalidRequest,
			"Only the group of a redrive can finish records without a delivery.")
	}
	if len(q.Sent) > sharestatus.MaxClaimed || q.Claim != nil && len(q.Claim.Letters) > sharestatus.MaxClaimed {
		return s, protocol.Errorf(kerr.InvalidRequest, "A request can name at most %d letters.", sharestatus.MaxClaimed)
	}
	err = p.changeAndWait(ctx, func(now int64) (uint64, error) {
		write, err := p.machine.Finish(now, protocol.Offset(q.Finish.From), protocol.Offset(q.Finish.To))
		for i := 0; i < len(q.Sent) && err == nil; i++ {
			var next uint64
			next, err = p.machine.Finish(now, protocol.Offset(q.Sent[i]), protocol.Offset(q.Sent[i]+1))
			write = max(write, next)
		}
		return write, err
	})
	var claim *sharestatus.Claim
	if err == nil && q.Claim != nil {
		claim, err = p.claimLetters(*q.Claim)
	}
	if err == nil {
		s, err = p.status(q)
		s.Lane, s.Claim = uint32(p.seal(lease.Receipt{})), claim
	}
	return s, err
}

// claimLetters answers Query.Claim.
func (p *partition) claimLetters(wanted sharestatus.Claim) (*sharestatus.Claim, error) {
	c := &p.claim
	c.changing.Lock()
	defer c.changing.Unlock()
	u, isRelease := state.Update{StartOffset: protocol.NoOffset}, len(wanted.Letters) == 0
	p.update(func(now int64) {
		isDone := func(o int64) bool { return p.machine.IsFinished(protocol.Offset(o)) }
		c.Letters = slices.DeleteFunc(slices.Clone(c.Letters), isDone)
		wanted.Letters = slices.DeleteFunc(slices.Clone(wanted.Letters), isDone)
		u.StartOffset = p.machine.Counts(now).StartOffset
		wanted.Number = int64(u.StartOffset) // and each finished offset after it, so that every mark raises it
		for first, last := range p.machine.Finished() {
			wanted.Number += int64(last - first + 1)
		}
	})
	letters, destination := wanted.Letters, int64(wanted.Partitions)<<32|int64(wanted.Route)
	switch {
	case u.StartOffset == protocol.NoOffset:
		return nil, errUnloaded
	case isRelease && c.Run == wanted.Run && !c.isShared:
		letters, destination = c.Letters, 0
	case len(c.Letters) > 0:
		c.isShared, c.AgeMs = c.isShared || c.Run != wanted.Run, time.Now().UnixMilli()-c.revision
		return new(c.Claim), nil
	case wanted.Partitions <= 0 || len(letters) > 0 && (!slices.IsSorted(letters) || letters[len(letters)-1] >= 1<<62):
		return nil, protocol.Errorf(kerr.InvalidRequest, "A claim needs ascending offsets, and a partition to go to.")
	}
	c.revision = max(c.revision+1, time.Now().UnixMilli())
	for _, o := range letters {
		u.Ranges = append(u.Ranges, state.Range{First: protocol.Offset(o), Last: protocol.Offset(o),
			Revision: c.revision, RetryAtMs: wanted.Number, FirstLeasedMs: destination})
	}
	written := make(chan error, 1)
	p.m.o.States.Write(p.key, p.epochs, u, func(err error) { written <- err })
	if err := <-written; err != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.drop(errUnloaded) // the next load finds out whether the claim is stored
		return nil, storageError(err)
	}
	c.Claim, c.isShared = wanted, false
	if len(c.Letters) == 0 {
		return nil, nil
	}
	return new(c.Claim), nil
}

// finishedRanges answers Query.ListFinished. The caller holds mu.
func (p *partition) finishedRanges() []sharestatus.Range {
	ranges := []sharestatus.Range{}
	for first, last := range p.machine.Finished() {
		if len(ranges) == sharestatus.MaxFinished {
			break
		}
		ranges = append(ranges, sharestatus.Range{From: int64(first), To: int64(last) + 1})
	}
	return ranges
}
