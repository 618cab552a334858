package state

import (
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/protocol"
)

// FuzzDecoders gives the same bytes to every decoder. None may panic, and what one accepts must be
// safe to apply and must survive its encoder.
func FuzzDecoders(f *testing.F) {
	u := Update{StartOffset: 0, Ranges: []Range{
		accepted(3, 70_000), {First: 1, Last: 1, DeliveryCount: 2, RetryAtMs: 5}, {State: Archiving, Cause: Expired},
		{First: 2, Last: 2, DeliveryCount: 1, RetryAtMs: 9, Lease: Leased, Revision: 7, FirstLeasedMs: 6},
	}}
	p := newProgress()
	p.apply(u)
	for o := protocol.Offset(3 * pageSize); o < 4*pageSize; o += 50 {
		p.finished.Add(o, o)
	}
	window, _ := p.encodeWindow(nil, 0)
	f.Add(window)
	f.Add((&snapshot{Update: u, partial: true}).record(orders).Value[2:])
	f.Add((&update{Update: u}).record(orders).Value[2:])
	f.Add((&operation{kind: opWrite, key: orders, Update: u}).encode())
	f.Add(result{window: window}.encode())
	f.Add(result{err: errNotInitialized}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		same := func(got, want any, err error) {
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%+v became %+v: %v", want, got, err)
			}
		}
		if v, err := decodeUpdate(&kbin.Reader{Src: b}); err == nil {
			again, err := decodeUpdate(&kbin.Reader{Src: v.record(orders).Value[2:]})
			same(again, v, err)
		}
		if v, err := decodeSnapshot(&kbin.Reader{Src: b}); err == nil {
			v.finished = max(v.finished, -1)
			again, err := decodeSnapshot(&kbin.Reader{Src: v.record(orders).Value[2:]})
			same(again, v, err)
		}
		if op, err := decodeOperation(b); err == nil {
			again, err := decodeOperation(op.encode())
			same(again, op, err)
		}
		if res, err := decodeResult(b); err == nil {
			again, err := decodeResult(res.encode())
			same(again.window, res.window, err)
		}
		w, err := decodeWindow(b)
		if err != nil || slices.ContainsFunc(w.pending, func(r Range) bool { return r.Last-r.First > 4*pageSize }) {
			return // a long range is valid, but slow
		}
		merged, copied := newProgress(), newProgress()
		merged.merge(w)
		for from := protocol.Offset(0); from != endOfOffsets; {
			b, from = merged.encodeWindow(nil, from)
			w, err = decodeWindow(b)
			same(nil, nil, err)
			copied.merge(w)
		}
		same(copied.finished.Len(), merged.finished.Len(), nil)
	})
}
