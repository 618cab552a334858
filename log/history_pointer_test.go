package log_test

import (
	"bytes"
	"fmt"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// sharedObjects resolves the pointers of a partition from its model.
type sharedObjects struct{ p *part }

// resolvingListener and resolvingObserver add them to the observers of a running and a restarted node.
type (
	resolvingListener struct {
		listener
		sharedObjects
	}
	nopListener       struct{ log.NopObserver } // so that the methods of sharedObjects come first
	resolvingObserver struct {
		nopListener
		sharedObjects
	}
)

func (sharedObjects) Preload([]byte)                      {}
func (s sharedObjects) Resolver() log.Resolver            { return s }
func (s sharedObjects) AcceptedEpoch() batch.StorageEpoch { return 0 }

func (s sharedObjects) Resolve(stored []byte, _ bool) (log.Range, error) {
	return log.ResolveWith(stored, func(h *batch.Header, _ batch.Pointer) []byte {
		return from(s.p.possible(), h.BaseOffset)[0].sent
	})
}

// pointerTo notes raw as the original of w, and returns the pointer to append in its place.
func (h *history) pointerTo(w *written, raw []byte) []byte {
	var head batch.Header
	batch.Place(raw, w.base, w.epoch)
	if err := batch.ParseHeader(raw, &head); err != nil {
		h.failf("batch at %d: %w", w.base, err)
	}
	w.sent, w.storageEpoch = raw, batch.StorageEpoch(1+h.values%50)
	return batch.AppendPointer(nil, head, batch.SharedObject{Epoch: w.storageEpoch}, int32(len(raw)), 0)
}

// compareResolved checks what a reader gets, and what the log says about its pointers.
func compareResolved(l *log.Log, all []written, start, end protocol.Offset) error {
	var want []byte
	for _, w := range from(all, start) {
		if w.storageEpoch > 0 {
			w.bytes = w.sent
		}
		want = append(want, w.bytes...)
	}
	if got, err := readBytesChecked(l, start, end); err != nil || !bytes.Equal(got, want) {
		return fmt.Errorf("a checked read from %d finds %d bytes, want %d: %v", start, len(got), len(want), err)
	}
	if !l.Config().Diskless.Pointers {
		return nil
	}
	if got, err := l.BytesBetween(start, end); err != nil || got != int64(len(want)) {
		return fmt.Errorf("%d bytes lie between %d and %d, want %d: %v", got, start, end, len(want), err)
	}
	oldest, pointerEnd := log.NoPointer, protocol.Offset(0)
	for _, w := range from(all, l.Bases()[0]) {
		if w.storageEpoch == 0 {
			continue
		}
		if pointerEnd = w.next; w.next > l.TierState().End {
			oldest = min(oldest, w.storageEpoch)
		}
	}
	if got, err := l.PointerEnd(); err != nil || got != pointerEnd {
		return fmt.Errorf("the pointers end at %d, want %d: %v", got, pointerEnd, err)
	}
	if got, err := l.OldestPointer(); err != nil || got != oldest {
		return fmt.Errorf("the oldest pointer has storage epoch %d, want %d: %v", got, oldest, err)
	}
	return nil
}
