package tier

// This file serves the reads below the local start offset. No method waits.

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/protocol"
)

// Read is log.Log.Fetch for an offset below the local start offset. See remote.Cache.Read for the
// result if compaction has left no record up to the tiered end.
//
// Errors: *log.PendingError, OFFSET_OUT_OF_RANGE, KAFKA_STORAGE_ERROR, NOT_LEADER_OR_FOLLOWER.
func (p *Partition) Read(o log.ReadOptions, limit protocol.Offset, out *log.ReadResult) error {
	l := p.lead.Leader.Log()
	for {
		e, err := p.knownEntry()
		if err != nil {
			return err
		}
		if start := max(e.Start, l.LogStartOffset()); o.From < start {
			return protocol.Errorf(kerr.OffsetOutOfRange, "offset %d is below the log start offset %d", o.From, start)
		}
		if o.From < e.End {
			err = p.m.o.Cache.Read(p.lead.Partition, e.Ranges, o, limit, out)
		} else {
			err = p.storageError(&failure{cause: WaitMissing, err: missingRecords(e.End, l.LocalStartOffset())})
		}
		// An error counts only if its entry is still current: a Trim or a Replace may have taken
		// the object.
		if err == nil || p.entry.Load() == e {
			return err
		}
	}
}

// OffsetForTimestamp finds the first record from offset from up to limit whose timestamp is at
// least ts.
func (p *Partition) OffsetForTimestamp(ts int64, from, limit protocol.Offset) (log.TimestampOffset, bool, error) {
	find := func(in []object.Range, from, to protocol.Offset) (log.TimestampOffset, bool, error) {
		return p.m.o.Cache.OffsetForTimestamp(p.lead.Partition, in, ts, from, to)
	}
	return p.search(from, limit, find)
}

// MaxTimestamp finds the first record from offset from up to limit that has the largest timestamp.
func (p *Partition) MaxTimestamp(from, limit protocol.Offset) (log.TimestampOffset, bool, error) {
	find := func(in []object.Range, from, to protocol.Offset) (log.TimestampOffset, bool, error) {
		return p.m.o.Cache.MaxTimestamp(p.lead.Partition, in, from, to)
	}
	return p.search(from, limit, find)
}

// OffsetForArrival returns the base offset of the first object with a record that arrived after
// a Unix time, or the tiered end.
func (p *Partition) OffsetForArrival(ms int64) (protocol.Offset, error) {
	e, err := p.knownEntry()
	if err != nil {
		return 0, err
	}
	for i := range e.Ranges {
		if e.Ranges[i].NewestMs() > ms {
			return e.Ranges[i].Base, nil
		}
	}
	return e.End, nil
}

type searchFunc func(in []object.Range, from, to protocol.Offset) (log.TimestampOffset, bool, error)

func (p *Partition) search(from, limit protocol.Offset, find searchFunc) (log.TimestampOffset, bool, error) {
	var none log.TimestampOffset
	l := p.lead.Leader.Log()
	for {
		localStart := l.LocalStartOffset() // first, because it follows the entry's End
		e, err := p.knownEntry()
		if err != nil {
			return none, false, err
		}
		from = max(from, e.Start, l.LogStartOffset())
		if end := max(from, e.End); end < min(limit, localStart) { // the answer may be among them
			return none, false, p.storageError(&failure{cause: WaitMissing, err: missingRecords(end, localStart)})
		}
		if from >= min(limit, e.End) {
			return none, false, nil
		}
		if found, ok, err := find(e.Ranges, from, min(limit, e.End)); err == nil || p.entry.Load() == e {
			return found, ok, err
		}
	}
}

// Tiered returns the tiered end and the producer snapshot as of it, which the caller must not
// change. During an initial upload it returns offset 0, because no replica may start from the
// bucket then.
func (p *Partition) Tiered() (end protocol.Offset, producers []byte, err error) {
	m, now := p.m, time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	e := p.entry.Load()
	switch {
	case e == nil || p.closed:
		return 0, nil, p.unknownEntry(now)
	case initial(e):
		return 0, nil, nil
	}
	if f := p.jobs[reconcileJob].failure; f != nil {
		return 0, nil, p.storageError(f)
	}
	if t := p.currentTail(); t != nil {
		return t.end, t.producers, nil
	}
	p.tail.wanted = true
	if f := p.jobs[tailJob].failure; f != nil {
		return 0, nil, p.storageError(f)
	}
	return 0, nil, p.pending(now)
}

// ExpiredBelow returns the offset below which retention would delete the objects if it did not wait
// for the topic's table.
func (p *Partition) ExpiredBelow() protocol.Offset {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	if p.backlog.entry == nil {
		return 0
	}
	c := p.backlog.log.Config()
	return p.retainedFrom(&c, log.NotHeld, time.Now())
}

func (p *Partition) knownEntry() (*catalog.Entry, error) {
	if e := p.entry.Load(); e != nil && p.ctx.Err() == nil {
		return e, nil
	}
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	if e := p.entry.Load(); e != nil && p.ctx.Err() == nil {
		return e, nil
	}
	return nil, p.unknownEntry(time.Now())
}

var errNotLeader = protocol.Errorf(kerr.NotLeaderForPartition, "this broker no longer leads the tiered partition")

// unknownEntry returns the error of a read without an entry. The caller holds Manager.mu.
func (p *Partition) unknownEntry(now time.Time) error {
	if p.ctx.Err() != nil {
		return errNotLeader
	}
	pending := p.pending(now) // moves the claim to the front in any case
	if now.Sub(p.began) < catalogPatience {
		return pending
	}
	if f := p.jobs[claimJob].failure; f != nil {
		return p.storageError(f)
	}
	return p.storageError(&failure{cause: WaitCatalog, err: errors.New("it has not answered yet")})
}

// pending returns an error whose channel is closed when a claim or the read of a footer has ended.
// The caller holds Manager.mu.
func (p *Partition) pending(now time.Time) error {
	if p.changed != nil {
		return &log.PendingError{Ready: p.changed}
	}
	ready := make(chan struct{})
	p.changed = ready
	p.plan(now)
	p.m.wake()
	return &log.PendingError{Ready: ready}
}

// storageError does not wrap the cause, which may hold an error code of the catalog's own
// partition.
func (p *Partition) storageError(f *failure) error {
	return protocol.Errorf(kerr.KafkaStorageError, "tiered storage of %s: %s: %v", p.name, f.cause, f.err)
}
