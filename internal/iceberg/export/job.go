package export

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"ottla/internal/base/mem"
	"ottla/internal/iceberg/columns"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	// jobTime is how long a backlog keeps other tables waiting, and how much work a failed commit wastes.
	jobTime = 10 * time.Second
	// shortestTurn is still long enough to fill a file.
	shortestTurn = 500 * time.Millisecond
	// readGrace is how much longer a job waits for a tiered record or a schema.
	readGrace = 20 * time.Second
	// usualRatio is how well ordinary data compresses. A record up to so many times its batch is never shortened.
	usualRatio = 16
)

var errEnough = errors.New("the job has done enough")

// job turns the records of one request into rows.
type job struct {
	files           *files
	converter       *columns.Converter
	turn            func() time.Duration
	firstBatch      time.Time   // begins the turn, so that a slow start does not use it up
	late            atomic.Bool // jobTime is over, which also stops the job in the middle of a batch
	expiredBeforeMs int64
	needsColumns    bool
	record          columns.Record
	yielder         yielder
}

func (j *job) run(ctx context.Context, cursors []cursor) {
	reading, cancel := context.WithTimeout(ctx, jobTime+readGrace)
	defer cancel()
	defer time.AfterFunc(jobTime, func() { j.late.Store(true) }).Stop()
	for i := range cursors {
		c := &cursors[i]
		if !c.Unfinished() {
			continue
		}
		switch err := j.readPartition(reading, ctx, c); {
		case errors.Is(err, columns.ErrNeedsColumns):
			j.needsColumns = true
			c.fail(j.sampleAhead(reading, c))
		case !errors.Is(err, errEnough):
			c.fail(err)
		}
		if j.enough() {
			return
		}
	}
}

func (j *job) enough() bool {
	return j.files.full || j.late.Load() || !j.firstBatch.IsZero() && time.Since(j.firstBatch) > j.turn()
}

// readPartition moves c.Next along with the rows that it adds.
func (j *job) readPartition(reading, storing context.Context, c *cursor) (stop error) {
	err := c.log.Scan(reading, c.Next.Offset, c.End, func(h batch.Header, whole []byte, visible bool) bool {
		if visible && !h.ProducerID.IsForOneQueue() {
			if stop = j.readBatch(reading, storing, c, &h, whole); stop != nil {
				return false
			}
		}
		c.pass(&h, h.NextOffset())
		if j.firstBatch.IsZero() {
			j.firstBatch = time.Now()
		}
		if j.enough() {
			stop = errEnough
		}
		return stop == nil
	})
	if err != nil {
		return fmt.Errorf("cannot read offset %d: %w", c.Next.Offset, err)
	}
	if stop == nil && c.Next.Offset < c.End {
		c.skipTo(c.End)
	}
	return stop
}

func (j *job) readBatch(reading, storing context.Context, c *cursor, h *batch.Header, whole []byte) error {
	limit := j.recordLimit(whole)
	var stop error
	malformed := batch.Stream(whole, batch.MaxDecompressed, limit, func(r *batch.Record, shortened bool) bool {
		if r.Offset < c.Next.Offset || (r.Timestamp >= 0 && r.Timestamp < j.expiredBeforeMs) {
			return true
		}
		j.record = columns.Record{
			Partition: c.Partition, Offset: r.Offset, TimestampMs: r.Timestamp,
			Key: r.Key, Value: r.Value, Headers: r.Headers,
		}
		var row columns.Row
		if shortened {
			row = j.converter.RejectShortened(j.record, limit, withoutNeighbours(h, whole, r.Offset, limit))
		} else if row, stop = j.converter.Convert(reading, &j.record); stop != nil {
			return false
		}
		j.files.add(storing, row)
		c.pass(h, r.Offset+1)
		j.yielder.afterRecord()
		if j.files.full || j.late.Load() || storing.Err() != nil {
			stop = errEnough
		}
		return stop == nil
	})
	if first := max(c.Next.Offset, h.BaseOffset); malformed != nil && first <= h.LastOffset() {
		// The checksum is right, so the producer has sent it like this.
		j.record = columns.Record{Partition: c.Partition, Offset: first, TimestampMs: h.MaxTimestamp, Value: whole}
		j.files.add(storing, j.converter.RejectBatch(&j.record, h.LastOffset(), malformed))
	}
	return stop
}

// withoutNeighbours returns a batch with only the record at offset, so that the side table keeps no value of another
// key beyond its deletion. It returns the whole batch if the node lacks the memory for that, or if the batch is
// malformed, which readBatch reports.
func withoutNeighbours(h *batch.Header, whole []byte, offset protocol.Offset, limit int) []byte {
	if h.Count == 1 {
		return whole
	}
	only, err := batch.Thin(nil, whole, batch.MaxDecompressed, func(r *batch.Record) (this, later bool) {
		return r.Offset == offset, r.Offset < offset
	})
	if err != nil || len(only) > max(limit, len(whole)) {
		return whole
	}
	return only
}

// sampleAhead shows the converter the records behind one that needs columns. So one commit adds the columns of many,
// and their types fit most values.
func (j *job) sampleAhead(ctx context.Context, c *cursor) error {
	const mostBytes = 4 << 20 // of batches, which may have nothing for the sample
	more, read := j.converter.WantsSample(), 0
	if !more {
		return nil
	}
	return c.log.Scan(ctx, c.Next.Offset, c.End, func(h batch.Header, whole []byte, visible bool) bool {
		if visible && !h.ProducerID.IsForOneQueue() {
			// readBatch rejects a malformed batch when it gets there.
			_ = batch.Stream(whole, batch.MaxDecompressed, j.recordLimit(whole), func(r *batch.Record, shortened bool) bool {
				if r.Offset > c.Next.Offset && !shortened {
					more = j.converter.Sample(&columns.Record{Value: r.Value, Headers: r.Headers})
				}
				return more
			})
		}
		read += len(whole)
		return more && read < mostBytes
	})
}

// recordLimit is the size from which a record of a batch is shortened. It is in memory about four times on its way
// into a file.
func (j *job) recordLimit(whole []byte) int {
	return int(mem.Share(16, max(j.files.budget/4, usualRatio*int64(len(whole)))))
}
