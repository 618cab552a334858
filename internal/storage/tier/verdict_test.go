package tier

import (
	"context"
	"slices"
	"testing"
	"time"

	"ottla/internal/storage/bucket/buckettest"
	"ottla/protocol"
)

func TestTheStatusAgreesWithTheLatestVerification(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.uploaded(40).lead(1, false)
		keys := w.bucket.Keys("")
		first, second := w.bucket.Bytes(keys[0]), w.bucket.Bytes(keys[1])
		corrupt := slices.Clone(second)
		corrupt[100]++
		w.bucket.Remove(keys[0])
		w.bucket.Set(keys[1], corrupt)
		verify := func(deep bool, want int) {
			pass(time.Second)
			w.m.Verify(w.Context(), VerifyRequest{Topic: "t", Deep: deep})
			if d := b.status().Damaged; len(d) != want {
				w.Errorf("deep %v: want %d damaged objects, got %+v", deep, want, d)
			}
		}
		verify(false, 1)
		verify(true, 2)
		verify(false, 2)
		if _, err := b.fetch(3); err == nil {
			w.Errorf("a missing object was read")
		}
		w.bucket.Set(keys[0], first)
		w.bucket.Set(keys[1], second)
		verify(false, 1)
		verify(true, 0)
	})
}

func TestAVerificationResumesPageByPage(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.uploaded(200).lead(1, false)
		keys := w.bucket.Keys("")
		lost := map[string][]byte{keys[0]: w.bucket.Bytes(keys[0]), keys[19]: w.bucket.Bytes(keys[19])}
		for key := range lost {
			w.bucket.Remove(key)
		}
		pass(time.Second)
		w.bucket.Before(func(context.Context, buckettest.Call) error {
			time.Sleep(time.Second)
			return nil
		})
		verify := func(from protocol.Offset, wantObjects, wantFindings, wantDamaged int) {
			pass(time.Second)
			objects, findings, pages := 0, 0, 0
			for r := (VerifyResult{Paused: true, Next: from}); r.Paused; pages++ {
				r = w.m.Verify(w.Context(), VerifyRequest{Topic: "t", Offset: r.Next, Page: time.Second})[0]
				w.must(r.Err)
				objects, findings = objects+r.Objects, findings+len(r.Findings)
			}
			damaged := len(b.status().Damaged)
			if pages < 2 || objects != wantObjects || findings != wantFindings || damaged != wantDamaged {
				w.Errorf("from %d: %d pages, %d objects, %d findings, %d damaged", from, pages, objects, findings, damaged)
			}
		}
		verify(0, 20, 2, 2)
		verify(10, 19, 1, 2) // says nothing about the first object
		for key, data := range lost {
			w.bucket.Set(key, data)
		}
		verify(0, 20, 0, 0)
	})
}
