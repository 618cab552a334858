package tier

import (
	"testing"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
)

func TestAnIntactObjectIsReadOnceInAScrubPeriod(t *testing.T) {
	run(t, Settings{ScrubPeriod: time.Minute}, func(w *world) {
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(10)
		w.flush()
		wantFindings := func(when string, want int) {
			w.must(w.m.Scrub(w.Context(), ""))
			w.must(w.m.readInTurn(w.Context()))
			w.m.mu.Lock()
			defer w.m.mu.Unlock()
			if got := w.m.led("")[0].verdict.findings; len(got) != want {
				w.Errorf("%s: the findings are %v, want %d", when, got, want)
			}
		}
		wantFindings("at first", 0)
		r := b.entry().Ranges[0]
		key, intact := object.Key(b.id, r.ID, r.Base), make([]byte, r.Size())
		w.must(w.bucket.Get(w.Context(), key, 0, intact))
		w.must(bucket.PutBytes(w.Context(), w.bucket, key, make([]byte, r.Size())))
		wantFindings("corrupt, within the period", 0)
		pass(time.Minute)
		wantFindings("corrupt, in the next period", 1)
		pass(time.Second)
		wantFindings("still corrupt", 1)
		pass(time.Second)
		w.must(bucket.PutBytes(w.Context(), w.bucket, key, intact))
		wantFindings("put back", 0)
		w.must(w.bucket.Delete(w.Context(), []string{key}))
		wantFindings("lost, within the period", 1)
	})
}
