package delivery

// This file acquires records for groups without queue features. It decodes no records, and the
// response sends the batches from their file.

import (
	"errors"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/queue"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/sharefetch"
)

// demand is what is left of a fetch's limits.
type demand struct {
	queue.Request
	session    *session
	atLeastOne bool // the response is still empty, so one batch may exceed MaxBytes
}

// headers describes the batches of one read.
type headers struct {
	batches []queue.Batch
	// positions[i] is where batches[i] starts in the file. One more element marks the end of the last.
	positions []int64
	acquired  []queue.Acquired
}

var headersPool = sync.Pool{New: func() any { return new(headers) }}

const (
	// maxHeaders bounds the batch headers that one read examines.
	maxHeaders = 4096
	// maxRounds bounds the reads of one attempt that find only aborted or finished records.
	maxRounds = 8
)

// acquire locks the next records for a member, and puts them into result.
func (p *partition) acquire(d *demand, result *sharefetch.Result) error {
	p.reading.Lock()
	defer p.reading.Unlock()
	h := headersPool.Get().(*headers)
	defer headersPool.Put(h)
	previous := protocol.NoOffset
	for range maxRounds {
		from, frontier, config := p.nextRead()
		if config == nil || from == previous {
			return nil
		}
		previous = from
		err := p.acquireFrom(d, h, from, frontier, config, result)
		// After OFFSET_OUT_OF_RANGE, the next round tells the machine of the new log start offset.
		if err != nil && !errors.Is(err, kerr.OffsetOutOfRange) || len(result.Acquired) > 0 {
			return err
		}
	}
	p.update(func(int64) {}) // there is more to examine: wake the fetch again
	return nil
}

// nextRead returns where to read, and partition.frontier. config is nil if there is nothing to read.
func (p *partition) nextRead() (from, frontier protocol.Offset, config *groupConfig) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if !p.refresh(now) {
		return 0, 0, nil
	}
	defer p.settle(now)
	if !p.config.Scans() {
		if from, ok := p.machine.NextOffset(); ok {
			return from, p.frontier, p.config
		}
	}
	return 0, 0, nil
}

func (p *partition) acquireFrom(
	d *demand, h *headers, from, frontier protocol.Offset, config *groupConfig, result *sharefetch.Result,
) error {
	maxBytes := p.readLimit(d.MaxBytes, maxResolvedRun)
	if p.copiesExhausted(from) {
		maxBytes = 0
	}
	var r reader
	if err := r.open(p.log, from, maxBytes, d.atLeastOne, config.isolation()); err != nil {
		return p.readFailed(from, err)
	}
	defer r.close()
	p.readSucceeded(from)
	// Offsets below the frontier may be locked or finished, so they do not count toward the demand.
	err := h.read(&r, config, max(from, frontier), min(d.MaxRecords, config.MaxLocks))
	if err != nil || len(h.batches) == 0 {
		return err
	}

	p.mu.Lock()
	h.acquired = h.acquired[:0]
	if now := time.Now(); p.refresh(now) {
		// The batches were read under config, whose isolation level may no longer apply.
		if p.config.Settings == config.Settings && !d.session.closed.Load() {
			h.acquired = p.machine.Acquire(now.UnixMilli(), d.Request, from, h.batches, h.acquired)
		}
		if n := len(h.acquired); n > 0 {
			p.frontier = max(p.frontier, h.acquired[n-1].Last+1)
		}
		p.settle(now)
	}
	p.mu.Unlock()

	ranges := h.acquired
	for i, b := range h.batches {
		for len(ranges) > 0 && ranges[0].Last < b.First {
			ranges = ranges[1:]
		}
		if len(ranges) > 0 && ranges[0].First <= b.Last && !b.Aborted {
			result.Records = r.appendFile(result.Records, h.positions[i], int(h.positions[i+1]-h.positions[i]))
		}
	}
	result.Records, result.Acquired = p.forReply(result.Records), responseRanges(h.acquired)
	return nil
}

// read collects headers until they cover the wanted number of offsets from fresh on.
func (h *headers) read(r *reader, config *groupConfig, fresh protocol.Offset, wanted int) error {
	h.batches, h.positions = h.batches[:0], append(h.positions[:0], r.found.Range.Position)
	for wanted > 0 && len(h.batches) < maxHeaders {
		if more, err := r.next(); err != nil || !more {
			if len(h.batches) > 0 {
				return nil // deliver what is intact; the next read meets the error
			}
			return err
		}
		b := queue.Batch{First: r.Header.BaseOffset, Last: r.Header.LastOffset(), Aborted: r.skippedBy(config)}
		h.batches, h.positions = append(h.batches, b), append(h.positions, r.Position+int64(r.Header.Size()))
		if !b.Aborted && b.Last >= fresh {
			wanted -= int(b.Last-max(b.First, fresh)) + 1
		}
	}
	return nil
}

func responseRanges(ranges []queue.Acquired) []sharefetch.Acquired {
	if len(ranges) == 0 {
		return nil
	}
	out := make([]sharefetch.Acquired, len(ranges))
	for i, a := range ranges {
		out[i] = sharefetch.Acquired(a)
	}
	return out
}

// unacquire takes back records that their member will not receive.
func (p *partition) unacquire(member string, ranges []sharefetch.Acquired) {
	undone := make([]queue.Acquired, len(ranges))
	for i, a := range ranges {
		undone[i] = queue.Acquired(a)
	}
	p.update(func(now int64) { p.machine.Unacquire(now, member, undone) })
}

// bytesFrom returns how many bytes count toward a fetch's MinBytes. It is unlimited where waiting
// would not help: in a queue, in a closed segment, in tiered storage, and after an error, which the read
// then reports.
func (p *partition) bytesFrom(from protocol.Offset, config *groupConfig) int64 {
	var found log.ReadResult
	if config.Scans() || from < p.log.Offsets().LocalStart ||
		p.log.Read(readOptions(from, p.readLimit(math.MaxInt32, 0), true, config.isolation()), &found) != nil {
		return math.MaxInt32
	}
	if found.Range.Source != nil {
		found.Range.Source.Release()
	}
	if found.Partial {
		return math.MaxInt32
	}
	return found.Available
}
