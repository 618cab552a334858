package tier

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/log"
	"ottla/log/producer"
)

func TestReadsArePendingUntilTheCatalogAnswersOrStaysUnavailable(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.uploaded(10)
		w.catalog.fail()
		b.lead(1, false)
		err := b.p.Read(log.ReadOptions{MaxBytes: 1000}, 10, new(log.ReadResult))
		if _, pending := errors.AsType[*log.PendingError](err); !pending {
			w.Fatalf("first read: %v", err)
		}
		_, err = b.fetch(0)
		if !errors.Is(err, kerr.KafkaStorageError) || !strings.Contains(err.Error(), "catalog unavailable") ||
			!strings.Contains(err.Error(), errInjected.Error()) {
			w.Fatalf("later read: %v", err)
		}
		pass(time.Minute)
		b.wantWait(WaitCatalog, false)
		w.catalog.hook(nil, nil)
		pass(maxBackoff)
		b.wantTiered(values(0, 0, 10))
		if w.logged.count("is failing") != 1 || w.logged.count("has recovered") != 1 {
			w.Errorf("log:\n%s", &w.logged.text)
		}
	})
}

func TestReadsGoOnAfterTheClaimIsLost(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.uploaded(10).lead(1, false)
		pass(time.Second)
		w.catalog.fail()
		b.produce(10)
		pass(time.Minute)
		b.wantWait(WaitCatalog, true)
		b.wantTiered(values(0, 0, 10))
	})
}

func TestCloseEndsPendingReadsAndFlushes(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		w.catalog.hook(func(ctx context.Context, _ catalog.Request) error { <-ctx.Done(); return ctx.Err() }, nil)
		b := w.broker(0, tieredConfig()).lead(0, false)
		errs := make(chan error)
		go func() { _, err := b.fetch(0); errs <- err }()
		go func() { errs <- w.m.Flush(context.Background(), "t")[0].Err }()
		pass(time.Second)
		b.resign()
		for range 2 {
			if err := <-errs; !errors.Is(err, kerr.NotLeaderForPartition) {
				w.Error(err)
			}
		}
		if len(w.m.Status()) > 0 || w.logged.count("\n") > 0 {
			w.Errorf("status %+v; log:\n%s", w.m.Status(), &w.logged.text)
		}
	})
}

func TestSearchesByTimeSkipDeletedRecords(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.produce(15)
		pass(time.Second)
		b.produce(5)
		w.flush()
		w.catalog.fail() // so the entry does not follow
		w.must(b.log.AdvanceLogStart(7))
		var first, newest log.TimestampOffset
		w.must(settled(func() (err error) { first, _, err = b.p.OffsetForTimestamp(0, 0, 20); return err }))
		w.must(settled(func() (err error) { newest, _, err = b.p.MaxTimestamp(0, 20); return err }))
		if _, err := b.fetch(6); first.Offset != 7 || newest.Offset != 15 || !errors.Is(err, kerr.OffsetOutOfRange) {
			w.Errorf("first %+v, newest %+v, read: %v", first, newest, err)
		}
	})
}

func TestANewReplicaGetsTheProducersAsOfTheTieredEnd(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.broker(0, tieredConfig()).lead(0, false)
		b.transact(1, 0)
		b.endTransaction(1, true)
		w.flush()
		b.resign()
		b.lead(1, false).produce(20) // its footers must carry the producer on
		w.flush()
		b.resign()
		b.transact(2, 0)
		b.lead(2, false)
		var state producer.State
		w.must(settled(func() error {
			end, snapshot, err := b.p.Tiered()
			if err != nil {
				return err
			}
			if end != 22 {
				w.Errorf("tiered end %d", end)
			}
			return state.Load(snapshot)
		}))
		if list := state.Describe(); len(list) != 1 || list[0].ID != 1 {
			w.Errorf("producers %+v", list)
		}
	})
}

func TestAFailedReadNamesItsObjectAndCauseOnce(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.uploaded(10).lead(1, false)
		cause := "get " + w.bucket.Keys("")[0] + " in s3://b: access denied"
		w.bucket.Fail(errors.New(cause), bucket.OpGet)
		_, err := b.fetch(0)
		if !errors.Is(err, kerr.KafkaStorageError) || err.Error() != "cannot read from tiered storage: "+cause {
			w.Errorf("read: %v", err)
		}
	})
}

func TestDamagedObjectsFailReadsAndAreReported(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.uploaded(40).lead(1, false)
		keys := w.bucket.Keys("")
		w.bucket.Remove(keys[0])
		data := w.bucket.Bytes(keys[1])
		data[100]++
		w.bucket.Set(keys[1], data)

		for deep, want := range map[bool]int{false: 1, true: 2} {
			r := w.m.Verify(w.Context(), VerifyRequest{Topic: "t", Deep: deep})[0]
			if r.Err != nil || r.Objects != 4 || len(r.Findings) != want || r.Findings[want-1].Key != keys[want-1] {
				w.Errorf("deep %v: %+v", deep, r)
			}
		}
		if _, err := b.fetch(3); !errors.Is(err, kerr.KafkaStorageError) || !strings.Contains(err.Error(), keys[0]) {
			w.Errorf("read: %v", err)
		}
		if d := b.status().Damaged; len(d) == 0 || d[0].Next != 10 || !errors.Is(d[0].Err, bucket.ErrNotFound) {
			w.Errorf("damaged: %+v", d)
		}
		w.must(b.log.AdvanceLogStart(20))
		pass(2 * time.Second)
		if d := b.status().Damaged; len(d) > 0 {
			w.Errorf("damaged after DeleteRecords: %+v", d)
		}
		w.bucket.Fail(errInjected)
		if r := w.m.Verify(w.Context(), VerifyRequest{Topic: "t"})[0]; !errors.Is(r.Err, errInjected) || len(r.Findings) > 0 {
			w.Errorf("with a failing store: %+v", r)
		}
	})
}
