package tier

// This file fills the object of an upload, with each pointer replaced by its original.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/diskless/spool"
	"ottla/internal/storage/object"
	"ottla/log/batch"
	"ottla/protocol"
)

// maxOwnRequests bounds the GETs of one upload, which makes them one after the other.
const maxOwnRequests = 16

// copyTo appends the batches to w, and returns the offset at which the object ends.
func (u *upload) copyTo(ctx context.Context, w *object.Writer) (protocol.Offset, error) {
	defer u.spooled.Close()
	nowMs := time.Now().UnixMilli()
	return walk(u.log, u.from, u.stable, func(h *batch.Header, b []byte) (_ bool, err error) {
		if h.Attributes.Pointer() {
			if b, err = u.resolve(ctx, h, b, w.Size() == 0); b == nil {
				u.cut = h.BaseOffset < u.target
				return false, err
			}
		}
		size := w.Size() + int64(len(b))
		if w.Next() >= u.disklessEnd && u.lag != (copyLag{}) {
			ageMs := nowMs - u.log.Arrival(h.BaseOffset, h.NextOffset()).FirstMs
			if !u.lag.passed(ageMs, u.localBytes-size) {
				return false, nil
			}
		}
		if u.cut = w.Size() > 0 && size > u.maxBytes; u.cut {
			return false, nil
		}
		return true, w.Append(b)
	})
}

// resolve returns the batch that a pointer stands for, or nil if the object should end before it.
func (u *upload) resolve(ctx context.Context, h *batch.Header, b []byte, first bool) ([]byte, error) {
	pointer, err := batch.ParsePointer(b)
	if err != nil {
		return nil, err
	}
	r := u.spooled
	original, expected := r.Local(h.BaseOffset, b, pointer)
	// An upload that has had to begin without the spool goes on without it.
	if original != nil || !first && expected && r.Requests == 0 || r.Requests >= maxOwnRequests {
		return original, nil
	}
	original, err = r.Fetch(ctx, b, pointer)
	switch _, lost := errors.AsType[*spool.CorruptionError](err); {
	case !lost:
		return original, failed(WaitStore, object.WithKey("read", shared.Key(pointer.Object), err))
	case !first:
		return nil, nil // the records before it are tiered, and the next upload reports it
	}
	return nil, u.reportLoss(sharedFinding(h, pointer, err))
}

// sharedFinding says that the batch of a pointer cannot be read.
func sharedFinding(h *batch.Header, p batch.Pointer, err error) Finding {
	key := shared.Key(p.Object)
	return Finding{Key: key, Base: h.BaseOffset, Next: h.NextOffset(), Err: object.WithKey("read", key, err), shared: true}
}

// lossError is the error of an upload whose first batch is missing or corrupt in its shared object.
type lossError struct{ Finding }

func (e *lossError) Error() string {
	return fmt.Sprintf("%v; put the object back, or delete the records before offset %d with `ottla topic trim`; "+
		"`ottla storage verify` shows whether later ones are affected; if %s has had an unclean election, first copy "+
		"the store, which may have them unlisted", e.Err, e.Next, catalog.Topic)
}

// reportLoss returns the error for a finding. If the whole object is missing, so are the next batches in it.
func (u *upload) reportLoss(f Finding) (err error) {
	if f.Next <= u.log.LogStartOffset() {
		return errOvertaken
	}
	if f.missing() {
		f.Next, err = walk(u.log, f.Next, u.stable, func(h *batch.Header, b []byte) (bool, error) {
			if !h.Attributes.Pointer() {
				return false, nil
			}
			p, err := batch.ParsePointer(b)
			return shared.Key(p.Object) == f.Key, err
		})
	}
	if err != nil {
		return err
	}
	return failed(WaitDamaged, &lossError{f})
}

// sharedDamage returns the finding that stops the uploads, if any. The caller holds Manager.mu.
func (p *Partition) sharedDamage() *Finding {
	if f := p.jobs[uploadJob].failure; f != nil {
		if loss, ok := errors.AsType[*lossError](f); ok {
			return &loss.Finding
		}
	}
	return nil
}
