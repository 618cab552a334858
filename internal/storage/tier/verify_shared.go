package tier

// This file verifies the pointers above the tiered end. Many partitions refer to each shared object, so an object is
// checked once as a whole, and batch by batch only if that fails.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/diskless/spool"
	"ottla/internal/storage/object"
	"ottla/log/batch"
	"ottla/protocol"
)

// sharedChecks is what a verification knows about shared objects. It is handed from each page to the next.
type sharedChecks struct {
	topic    string
	deep     bool
	listed   map[string]int64             // sizes by key; nil unless the store has been listed
	outcomes map[batch.SharedObject]error // nil for a sound object
}

// resumeChecks returns what the page before r has left, if that belongs to the same verification.
func (m *Manager) resumeChecks(r VerifyRequest) *sharedChecks {
	c := m.pausedChecks.Swap(nil)
	if c != nil && c.topic == r.Topic && c.deep == r.Deep && (r.Partition > 0 || r.Offset > 0) {
		return c
	}
	return newSharedChecks(r)
}

func newSharedChecks(r VerifyRequest) *sharedChecks {
	return &sharedChecks{topic: r.Topic, deep: r.Deep, outcomes: map[batch.SharedObject]error{}}
}

// pointerCheck is the verification of one partition's pointers.
type pointerCheck struct {
	*verification
	p     *Partition
	found VerifyResult
	lost  []batch.SharedObject // of the latest finding; empty once a batch of records could be read
}

// checkPointers continues a partition's result from the tiered end.
func (v *verification) checkPointers(ctx context.Context, p *Partition, tieredEnd protocol.Offset, r *VerifyResult) {
	c := pointerCheck{verification: v, p: p, found: VerifyResult{Next: max(r.Next, tieredEnd)}}
	v.mu.Lock()
	err := v.storeErr
	v.mu.Unlock()
	if err == nil {
		err = c.run(ctx)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	r.Objects, r.Bytes, r.Next, r.Paused = r.Objects+c.found.Objects, r.Bytes+c.found.Bytes, c.found.Next, c.found.Paused
	r.Findings = append(r.Findings, c.found.Findings...)
	if f, ok := err.(*failure); ok && f.cause == WaitStore {
		v.storeErr = fmt.Errorf("verification stopped: %w", err)
		err = v.storeErr
	}
	if err != nil {
		r.Err = err
	}
}

func (c *pointerCheck) run(ctx context.Context) error {
	l := c.p.lead.Leader.Log()
	offsets, err := c.p.lead.Leader.Offsets()
	if err != nil {
		return fmt.Errorf("cannot check the records above the tiered end: %w", err)
	}
	end, err := l.PointerEnd()
	for end = min(end, offsets.HighWatermark); err == nil; c.started = true {
		if c.found.Next = max(c.found.Next, l.LocalStartOffset()); c.found.Next >= end {
			break
		}
		if c.found.Paused = c.pageIsOver(); c.found.Paused {
			break
		}
		if err = c.step(ctx, end); overtakenIfDeleted(err) == errOvertaken && c.found.Next < l.LocalStartOffset() {
			err = nil
		}
	}
	return err
}

// step checks the next few objects, and the pointers to them.
func (c *pointerCheck) step(ctx context.Context, end protocol.Offset) error {
	var (
		l       = c.p.lead.Leader.Log()
		unknown []batch.Pointer
		read    int
	)
	end, err := walk(l, c.found.Next, end, func(h *batch.Header, b []byte) (bool, error) {
		if len(unknown) == verifyWorkers || read >= readBytes {
			return false, nil
		}
		if read += len(b); !h.Attributes.Pointer() {
			return true, nil
		}
		p, err := batch.ParsePointer(b)
		_, known := c.shared.outcomes[p.Object]
		if !known && !slices.ContainsFunc(unknown, func(q batch.Pointer) bool { return q.Object == p.Object }) {
			unknown = append(unknown, p)
		}
		return true, err
	})
	if err != nil {
		return err
	}
	if err := c.checkObjects(ctx, unknown); err != nil {
		return failed(WaitStore, err)
	}
	reader := c.p.m.spool.NewReader(nil)
	defer reader.Close()
	c.found.Next, err = walk(l, c.found.Next, end, func(h *batch.Header, b []byte) (bool, error) {
		return true, c.checkBatch(ctx, reader, h, b)
	})
	return err
}

func (c *pointerCheck) checkObjects(ctx context.Context, pointers []batch.Pointer) error {
	ctx, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	if !c.Deep && c.shared.listed == nil && len(pointers) > 0 {
		c.shared.listed = map[string]int64{}
		err := c.p.m.o.Bucket.List(ctx, shared.KeyPrefix, func(info bucket.Info) error {
			c.shared.listed[info.Key] = info.Size
			return nil
		})
		if err != nil {
			return err
		}
	}
	var running sync.WaitGroup
	outcomes := make([]error, len(pointers))
	for i, p := range pointers {
		if c.shared.listed[shared.Key(p.Object)] != int64(p.ObjectSize) {
			running.Go(func() { outcomes[i] = checkShared(ctx, c.p.m.o.Bucket, p) })
		}
	}
	running.Wait()
	for i, p := range pointers {
		if outcomes[i] != nil && !object.Damaged(outcomes[i]) {
			return outcomes[i]
		}
		c.shared.outcomes[p.Object] = outcomes[i]
		c.found.Objects++
		c.found.Bytes += int64(p.ObjectSize)
	}
	return nil
}

// checkShared reads the whole object of a pointer, and checks every batch.
func checkShared(ctx context.Context, b bucket.Bucket, p batch.Pointer) error {
	content := make([]byte, p.ObjectSize)
	if err := b.Get(ctx, shared.Key(p.Object), 0, content); err != nil {
		return err
	}
	for h := (batch.Header{}); len(content) > 0; content = content[h.Size():] {
		if !batch.CheckCRC(content) || batch.ParseHeader(content, &h) != nil {
			return object.ErrCorrupt
		}
	}
	return nil
}

// checkBatch makes one finding of consecutive batches that cannot be read, under the key of the first.
func (c *pointerCheck) checkBatch(ctx context.Context, reader *spool.Reader, h *batch.Header, b []byte) error {
	if !h.Attributes.Pointer() {
		if !h.Attributes.Control() {
			c.lost = nil
		}
		return nil
	}
	p, err := batch.ParsePointer(b)
	if err != nil {
		return err
	}
	if err = c.shared.outcomes[p.Object]; err != nil && !errors.Is(err, bucket.ErrNotFound) {
		_, err = reader.Fetch(ctx, b, p)
		if _, lost := errors.AsType[*spool.CorruptionError](err); err != nil && !lost {
			return failed(WaitStore, err)
		}
	}
	switch {
	case err == nil:
		c.lost = nil
	case len(c.lost) == 0:
		c.found.Findings, c.lost = append(c.found.Findings, sharedFinding(h, p, err)), []batch.SharedObject{p.Object}
	default:
		c.extendFinding(h.NextOffset(), p.Object)
	}
	return nil
}

// extendFinding adds a batch to the latest finding, and names its object, which must be put back too.
func (c *pointerCheck) extendFinding(next protocol.Offset, o batch.SharedObject) {
	const maxNamed = 10
	f := &c.found.Findings[len(c.found.Findings)-1]
	if f.Next = next; len(c.lost) > maxNamed || slices.Contains(c.lost, o) {
		return
	}
	if c.lost = append(c.lost, o); len(c.lost) > maxNamed {
		f.Err = fmt.Errorf("%w; and further objects", f.Err)
	} else {
		f.Err = fmt.Errorf("%w; also %s", f.Err, shared.Key(o))
	}
}
