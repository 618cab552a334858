package tier

import (
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

const readBytes = 4 << 20

// visitor returns whether it accepts a batch, which it must not keep.
type visitor func(h *batch.Header, b []byte) (bool, error)

// walk checks and visits the batches between two batch boundaries, as they are stored, until one is not accepted.
// It returns the offset that it has reached, also with an error.
func walk(l *log.Log, from, to protocol.Offset, visit visitor) (next protocol.Offset, err error) {
	return walkWith(l, log.ReadOptions{From: from}, to, visit)
}

// walkWith is walk from o.From, and heeds o.Unserved.
func walkWith(l *log.Log, o log.ReadOptions, to protocol.Offset, visit visitor) (next protocol.Offset, err error) {
	next = o.From
	o.MaxBytes, o.AtLeastOne, o.Checked, o.Unresolved = readBytes, true, true, true
	o.Background = true
	for more := true; more && err == nil && next < to; {
		var r log.ReadResult
		o.From = next
		if err := l.Fetch(o, to, &r); err != nil {
			return next, err
		}
		if r.Range.Source == nil {
			return to, nil // the checked read proves that compaction has removed the rest
		}
		more, err = walkRange(&r, &next, visit)
	}
	return next, err
}

func walkRange(r *log.ReadResult, next *protocol.Offset, visit visitor) (more bool, err error) {
	defer r.Range.Source.Release()
	var b log.Batches
	b.Start(r)
	defer b.Close()
	for {
		if found, err := b.Next(); !found || err != nil {
			return true, err
		}
		if accepted, err := visit(&b.Header, b.Bytes); !accepted || err != nil {
			return false, err
		}
		*next = b.Header.NextOffset()
	}
}
