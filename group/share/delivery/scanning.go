package delivery

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/queue"
	"ottla/group/share/scan"
	"ottla/internal/base/mem"
	"ottla/log/batch"
	"ottla/protocol"
)

// The bounds of one step of a scan. Between steps, other partitions get their turn.
const (
	scanBytes   = 1 << 20
	scanEntries = 16 << 10
)

// scanBuffers are the scratch space of one step.
type scanBuffers struct {
	entries []queue.Entry
}

var scanBuffersPool = sync.Pool{New: func() any { return new(scanBuffers) }}

// startScan starts the scan that the machine asks for, if any. The caller holds mu.
func (p *partition) startScan(now time.Time) {
	if p.scanning || !p.config.Scans() {
		return
	}
	if s, ok := p.machine.NextScan(now.UnixMilli()); ok {
		p.scanning = true
		config := p.config
		p.m.running.start(func() { p.scan(s, config) })
	}
}

// scan decodes one step of the log, outside the partition's lock, and gives it to the machine. While it
// waits for tiered storage it holds neither a scanner nor buffers.
func (p *partition) scan(s queue.Scan, config *groupConfig) {
	ctx, cancel := context.WithTimeout(p.ctx, scanLoadWait)
	defer cancel()
	if err := untilLoaded(ctx, func() error { return p.tryScan(s, config) }); err != nil {
		p.update(func(now int64) {
			p.scanning = false
			p.machine.ScanFailed(now, s)
			if pendingUntil(err) == nil {
				p.noteFailure(s.From, err)
				p.reportScanFailure(err)
			}
			p.wakeStalled()
		})
	}
}

// tryScan ends the scan, unless it returns an error.
func (p *partition) tryScan(s queue.Scan, config *groupConfig) error {
	oversized := &p.tiered.oversized
	if oversized.offset == s.From && time.Since(oversized.at) < failureShown/2 { // each attempt decompresses much
		return oversized.err
	}
	select {
	case p.m.scanners <- struct{}{}:
		defer func() { <-p.m.scanners }()
	case <-p.ctx.Done():
		return p.ctx.Err()
	}
	if err := p.checkFilter(config); err != nil {
		return err
	}
	buffers := scanBuffersPool.Get().(*scanBuffers)
	defer scanBuffersPool.Put(buffers)
	next, err := buffers.decode(p.log, s.From, s.To, config)
	if _, lacksMemory := err.(memoryError); lacksMemory {
		*oversized = readFailure{offset: s.From, err: err, at: time.Now()}
	}
	if err != nil {
		return err
	}
	p.forgetFailure(s.From)
	p.update(func(now int64) {
		p.scanning = false
		p.machine.Scanned(now, s, buffers.entries, next)
		p.wakeStalled()
	})
	return nil
}

// filterDenial is why the ACLs do not let a group apply its filter.
type filterDenial struct{ error }

// checkFilter must pass before a record is decoded. Otherwise the records wait.
func (p *partition) checkFilter(config *groupConfig) error {
	if config.Filter == "" || p.m.o.AuthorizeFilter == nil {
		return nil
	}
	if err := p.m.o.AuthorizeFilter(p.key.Group, p.topic(), config.Filter); err != nil {
		return filterDenial{err}
	}
	return nil
}

// reportScanFailure logs an unreadable log or a denied filter at most once a minute. The caller holds mu.
func (p *partition) reportScanFailure(err error) {
	_, denied := err.(filterDenial)
	message := "cannot read the log of a queue; retrying"
	if denied {
		message = "cannot apply the filter of a queue; its records wait"
	}
	if now := time.Now(); (denied || errors.Is(err, kerr.KafkaStorageError)) && now.Sub(p.warnedAt) >= time.Minute {
		p.warnedAt = now
		p.warn(message, "error", err)
	}
}

// errNotVisible means that the log ends before the offset that the machine wants to scan.
var errNotVisible = errors.New("the records are not visible yet")

// decode fills b.entries with the records from offset from on, and returns how far it has got.
func (b *scanBuffers) decode(l Log, from, to protocol.Offset, config *groupConfig) (protocol.Offset, error) {
	b.entries = b.entries[:0]
	scanner, err := config.scanner()
	if err != nil {
		return 0, err
	}
	var r reader
	if err := r.open(l, from, scanBytes, true, config.isolation()); err != nil {
		// A lock or a dead letter keeps a deleted offset unfinished, which must not hold up the scan.
		if start := l.Offsets().LogStart; errors.Is(err, kerr.OffsetOutOfRange) && from < start {
			return start, nil
		}
		return 0, err
	}
	defer r.close()
	if r.found.Range.Source == nil {
		// Offsets without an entry are finished for good, so an empty read must prove that they are gone.
		// The log has proven it up to the end that was visible, and tiered storage up to the local log.
		if local := r.found.Offsets.LocalStart; from < local {
			to = min(to, local)
		}
		if config.end(r.found.Offsets) < to {
			return 0, errNotVisible
		}
		return to, nil
	}
	next := from
	for next < to {
		more, err := r.next()
		if err == nil && more && !r.skippedBy(config) && !r.Header.Attributes.Control() {
			err = b.decodeBatch(&r, scanner, from, to)
		}
		switch {
		case err != nil && next == from:
			return 0, err
		case err != nil || !more: // the next step meets the error
			return next, nil
		case len(b.entries) == scanEntries:
			return b.entries[scanEntries-1].Offset + 1, nil
		}
		next = r.Header.NextOffset()
	}
	return next, nil
}

// decodeBatch appends the entries of the reader's batch, up to scanEntries in all.
func (b *scanBuffers) decodeBatch(r *reader, scanner *scan.Scanner, from, to protocol.Offset) error {
	var err error
	var arrival scan.Arrival
	arrival.Ms, arrival.LateMs = r.Arrived()
	limit := scanEntries - len(b.entries)
	b.entries, err = scanner.EntriesIn(b.entries, r.Bytes, batch.MaxDecompressed, from, to, limit, arrival)
	if err == nil {
		return nil
	}
	if errors.Is(err, mem.ErrTooLarge) { // its keys, delays and headers count, so it waits for more memory
		return memoryError(r.Header.LastOffset())
	}
	// The CRC is right, so the producer wrote the batch like this and no repair can help. Its records are
	// delivered as if they had no headers, so that consumers see it. Leaving them out would finish them.
	h := &r.Header
	timestamp := scan.Timestamp(h.MaxTimestamp, arrival.Ms)
	for o := max(from, h.BaseOffset); o < min(to, h.NextOffset()) && len(b.entries) < scanEntries; o++ {
		b.entries = append(b.entries, queue.Entry{Offset: o, TimestampMs: timestamp, Flags: queue.Malformed})
	}
	return nil
}
