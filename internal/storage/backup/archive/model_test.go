package archive

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/protocol"
)

var (
	seeds = flag.Uint64("seeds", 8, "histories of the model test")

	errInjected = errors.New("injected fault")
)

// history changes a world at random. Writes and listings fail, take effect late, or let a rival take over in between.
// Reads and the uploads of packs are concurrent, so they must not draw random numbers.
type history struct {
	*world
	rival  *Series // an earlier coordinator, which goes on
	late   []func()
	faulty bool
	// packsFail makes the uploads of packs lose their responses.
	packsFail bool
}

func (h *history) oneIn(n int) bool { return h.faulty && h.random.IntN(n) == 0 }

func putsPack(call buckettest.Call) bool {
	return call.Op == bucket.OpPut && strings.HasPrefix(call.Key, packsPrefix)
}

func (h *history) before(_ context.Context, call buckettest.Call) error {
	switch {
	case call.Op == bucket.OpGet || putsPack(call):
	case h.oneIn(80):
		if call.Op == bucket.OpDelete {
			h.late = append(h.late, func() { h.store.Remove(call.Key) })
		}
		return errInjected
	case h.oneIn(120):
		h.fork()
	}
	return nil
}

func (h *history) after(_ context.Context, call buckettest.Call) error {
	if putsPack(call) && h.packsFail {
		return errInjected
	}
	if call.Op != bucket.OpPut || putsPack(call) || !h.oneIn(25) {
		return nil
	}
	if data := h.store.Bytes(call.Key); h.oneIn(2) {
		h.store.Remove(call.Key)
		h.late = append(h.late, func() { h.store.Set(call.Key, data) })
	}
	return errInjected
}

func (h *history) tolerate(err error) {
	h.Helper()
	if !errors.Is(err, errInjected) && !errors.Is(err, ErrSuperseded) {
		h.must(err)
	}
}

func (h *history) fork() {
	h.rival = h.series
	h.tolerate(h.resume())
}

func (h *history) changeLogs() {
	if len(h.logs) < 4 {
		h.create(h.oneIn(2))
	}
	for _, p := range slices.SortedFunc(maps.Keys(h.logs), comparePartitions) {
		switch l := h.logs[p]; {
		case h.oneIn(2):
			h.produce(p)
		case h.oneIn(5):
			h.upload(p)
		case h.oneIn(8):
			h.merge(p)
		case h.oneIn(20):
			h.compact(p)
		case h.oneIn(20):
			h.trim(p, l.start+protocol.Offset(h.random.Int64N(int64(l.end-l.start)+1)))
		case h.oneIn(60) && l.entry == nil:
			l.entry = &catalog.Entry{Start: l.start, End: l.start}
		case h.oneIn(90):
			h.edit(p, func(_ *testLog, e *catalog.Entry) { e.Ranges = nil })
			l.entry = nil
		case h.oneIn(60):
			h.remove(p)
		}
	}
}

func (h *history) step() {
	for range h.random.IntN(4) {
		h.changeLogs()
	}
	if h.oneIn(100) {
		h.generation++
	}
	if len(h.late) > 0 && h.oneIn(3) {
		h.late[0]()
		h.late = h.late[1:]
	}
	h.packsFail = h.oneIn(20)
	s := h.series
	if h.rival != nil && h.oneIn(4) {
		s = h.rival
	}
	err := h.round(s, !h.oneIn(6))
	h.tolerate(err)
	h.tolerate(h.maintain(s))
	h.tolerate(h.collect())
	if errors.Is(err, ErrSuperseded) && s == h.series {
		h.fork()
	}
}

func TestEveryMomentReplaysExactlyAndNothingLeaks(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inWorld(t, seed, func(w *world) {
				h := &history{world: w}
				w.policy.Retention = 3 * time.Minute
				w.run(time.Second)
				w.store.Before(h.before)
				w.store.After(h.after)
				for range 25 {
					h.faulty = true
					for range 8 {
						h.step()
					}
					h.faulty, h.packsFail = false, false
					w.checkAll()
					if window := w.open().Window(); window.Moments == 0 || len(window.Damage) > 0 {
						w.Fatalf("%#v", window)
					}
				}
				h.windDown()
			})
		})
	}
}

func (h *history) windDown() {
	for _, land := range h.late {
		land()
	}
	h.must(h.resume())
	for p := range h.logs {
		h.remove(p)
	}
	h.run(2 * h.policy.Retention)
	h.wantKeys(packsPrefix, 0)
	h.wantKeys(object.KeyPrefix, 0)
	h.wantKeys(imagesPrefix, 1)
	h.wantKeys(stepsPrefix, len(h.open().ledger.steps))
	h.policy.Enabled = false
	time.Sleep(h.policy.Retention)
	h.must(h.maintain(h.series))
	h.wantKeys("", 0)
}
