package archive

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/controller/image"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/object"
	"ottla/log/batch"
	"ottla/protocol"
)

func TestTheWindowReachesBackByTheRetention(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		w.run(3*testRetention, w.create(false))
		a := w.open()
		asked := time.Now().Add(-testRetention + time.Second)
		m, err := a.At(w.Context(), asked)
		w.must(err)
		if asked.Sub(m.Time) != time.Second {
			w.Errorf("got %v for %v", m.Time, asked)
		}
		for _, d := range []time.Duration{-testRetention - time.Minute, time.Hour} {
			_, err := a.At(w.Context(), time.Now().Add(d))
			if !errors.Is(err, ErrNoMoment) || !strings.Contains(err.Error(), a.Window().String()) {
				w.Errorf("%v from now: %v", d, err)
			}
		}
		if packs := len(w.store.Keys(packsPrefix)); packs > a.Window().Moments+1 {
			w.Errorf("%d packs for %d moments", packs, a.Window().Moments)
		}
	})
}

func TestDowntimeAndClockJumpsExpireNothing(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		p := w.create(false)
		w.run(time.Minute, p)
		time.Sleep(1000 * time.Hour)
		w.must(w.resume())
		for _, w.skew = range []time.Duration{9000 * time.Hour, -9000 * time.Hour, 0} {
			w.run(time.Minute, p)
		}
		if window := w.open().Window(); window.OldestID != 1 {
			w.Fatal(window)
		}
		w.checkAll()
	})
}

func TestABackupThatIsOffGoesAfterItsWindowDespiteRestarts(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		w.run(time.Minute, w.create(false))
		w.policy.Enabled = false
		for range 10 {
			w.checkMoment(w.newest())
			w.must(w.resume())
			time.Sleep(testRetention / 10)
			w.must(w.maintain(w.series))
		}
		w.wantKeys("", 0)
	})
}

func TestAPinnedMomentStaysAndAnExpiredOneSaysSo(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		p := w.create(false)
		w.run(time.Minute, p)
		m := w.newest()
		w.policy.Pinned = []StepID{m.ID}
		w.remove(p)
		w.run(2 * testRetention)
		w.checkMoment(m)
		w.policy.Pinned = nil
		w.run(time.Minute)
		if _, err := m.Verify(w.Context()); !errors.Is(err, ErrNoMoment) {
			w.Fatal(err)
		}
	})
}

func TestTieredRecordsAreInTheStoreOnce(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		p := w.create(true)
		w.run(time.Minute, p)
		early := w.newest()
		for range 3 {
			w.run(time.Minute, p)
			w.upload(p)
			w.run(time.Second)
			w.merge(p)
		}
		w.run(2 * time.Minute)
		w.wantKeys(packsPrefix, 0)
		w.wantKeys(object.KeyPrefix, 1)
		w.checkMoment(early)
		w.checkAll()
	})
}

func TestATailStaysIfItsObjectIsMissing(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		p := w.create(true)
		w.run(time.Minute, p)
		id := w.newest().ID
		w.upload(p)
		w.store.Remove(w.store.Keys(object.KeyPrefix)[0])
		w.run(2 * time.Minute)
		m, err := w.open().ByID(w.Context(), id)
		w.must(err)
		w.checkMoment(m)
	})
}

func TestADeletedTopicLeavesThePacksThatItShares(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		large, small := w.create(false), w.create(false)
		w.produce(small)
		record := w.logs[small].batches[0]
		w.run(time.Minute, large, large)
		w.run(testRetention)
		w.remove(small)
		w.run(testRetention + time.Minute)
		for _, key := range w.store.Keys("") {
			if bytes.Contains(w.store.Bytes(key), record) {
				w.Errorf("%s has the record", key)
			}
		}
		w.checkMoment(w.newest())
	})
}

func (w *world) lose(key string) { w.store.Remove(key) }

func (w *world) corrupt(key string) {
	data := w.store.Bytes(key)
	data[len(data)-1]++
	w.store.Set(key, data)
}

func TestDamageIsReportedAndSparesLaterMoments(t *testing.T) {
	for _, directory := range []string{packsPrefix, stepsPrefix, imagesPrefix} {
		for _, damage := range []func(*world, string){(*world).corrupt, (*world).lose} {
			inWorld(t, 0, func(w *world) {
				p := w.create(false)
				w.run(time.Second, p)
				key := w.store.Keys(directory)[0]
				damage(w, key)
				m, err := w.open().Newest(w.Context())
				if err == nil {
					_, err = m.Verify(w.Context())
				}
				if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), key) {
					w.Fatalf("%s: %v", key, err)
				}
				w.run(testRetention/2, p)
				if found := w.open().Window().Damage; len(found) != 1 || !strings.Contains(found[0], key) {
					w.Fatalf("%s: %q", key, found)
				}
				w.checkMoment(w.newest())
				w.run(testRetention+time.Minute, p)
				if found := w.open().Window().Damage; len(found) > 0 {
					w.Fatal(found)
				}
				w.checkAll()
			})
		}
	}
}

func TestOneCopyOfTheCheckpointSufficesAndNoneStopsAllDeletions(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		w.run(time.Minute, w.create(false))
		newest := w.open().ledger.head
		w.corrupt(newest.key(1))
		w.checkAll()
		w.corrupt(newest.key(0))
		_, err := NewKeeper(w.store, func() bool { return false }).Needed(w.Context(), nil)
		if !errors.Is(err, ErrDamaged) || !errors.Is(w.resume(), ErrDamaged) {
			w.Fatal(err)
		}
	})
}

func TestABackupWithoutHeadsIsRefusedUntilItsStepsAreDeleted(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		w.run(time.Minute, w.create(false))
		w.must(w.store.Delete(w.Context(), w.store.Keys(headsPrefix)))
		before := w.store.Keys("")
		_, openErr := Open(w.Context(), w.store)
		_, keeperErr := NewKeeper(w.store, func() bool { return false }).Needed(w.Context(), nil)
		for _, err := range []error{openErr, keeperErr, w.resume()} {
			if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), headsPrefix) {
				w.Fatal(err)
			}
		}
		w.wantKeys("", len(before))

		w.must(w.store.Delete(w.Context(), append(w.store.Keys(stepsPrefix), w.store.Keys(markerPrefix)...)))
		if err := w.series.Confirm(w.Context()); !errors.Is(err, ErrSuperseded) {
			w.Fatal(err)
		}
		w.must(w.resume())
		w.run(time.Second)
		w.wantKeys(packsPrefix, 1)
		w.checkMoment(w.newest())
	})
}

func TestADeletedBackupIsRefusedUntilItIsPutBack(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		p := w.create(false)
		w.run(time.Minute, p)
		oldest, saved := w.open().Window().Oldest, map[string][]byte{}
		for _, key := range w.store.Keys(KeyPrefix) {
			saved[key] = w.store.Bytes(key)
			w.lose(key)
		}
		for _, directory := range []string{packsPrefix, imagesPrefix, stepsPrefix, headsPrefix} {
			_, keeperErr := w.keeper.Needed(w.Context(), nil)
			for _, err := range []error{keeperErr, w.resume()} {
				if !errors.Is(err, ErrDamaged) {
					w.Fatalf("without %s: %v", directory, err)
				}
			}
			for key, data := range saved {
				if strings.HasPrefix(key, directory) {
					w.store.Set(key, data)
				}
			}
		}
		w.must(w.resume())
		w.run(time.Minute, p)
		if window := w.open().Window(); !window.Oldest.Equal(oldest) || len(window.Damage) > 0 {
			w.Fatalf("%+v does not reach back to %v", window, oldest)
		}
		w.checkAll()

		w.policy.Enabled = false
		time.Sleep(testRetention)
		w.must(w.maintain(w.series))
		w.wantKeys(markerPrefix, 0)
	})
}

func TestARunningCoordinatorWritesLostHeadsAgain(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		w.run(time.Minute, w.create(false))
		w.must(w.store.Delete(w.Context(), w.store.Keys(headsPrefix)))
		if err := w.series.Confirm(w.Context()); err == nil || errors.Is(err, ErrSuperseded) {
			w.Fatal(err)
		}
		w.must(w.round(w.series, true))
		if window := w.open().Window(); window.Moments != 7 {
			w.Fatalf("%#v", window)
		}
		w.checkAll()
	})
}

func TestAMomentAfterLostHeadsNeedsNoEarlierObject(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		w.run(time.Minute, w.create(false))
		doomed := w.store.Keys(KeyPrefix)
		w.must(w.store.Delete(w.Context(), w.store.Keys(headsPrefix)))
		if err := w.series.Confirm(w.Context()); err == nil {
			w.Fatal("the loss went unnoticed")
		}
		doomed = slices.DeleteFunc(doomed, func(key string) bool { return strings.HasPrefix(key, headsPrefix) })
		w.must(w.store.Delete(w.Context(), doomed))
		w.must(w.round(w.series, true))
		m, err := w.open().Newest(w.Context())
		w.must(err)
		w.checkMoment(m)
	})
}

func TestAStepThatANewCoordinatorLacksIsReportedForTheWindow(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		p := w.create(false)
		for range 5 {
			w.produce(p)
			w.must(w.round(w.series, true))
		}
		w.lose(w.open().ledger.steps[2].name().key())
		w.must(w.resume())
		w.run(testRetention/2, p)
		if found := w.open().Window().Damage; len(found) != 1 || !strings.Contains(found[0], "up to 3 moments") {
			w.Fatal(found)
		}
		w.checkAll()
		w.run(testRetention, p)
		if found := w.open().Window().Damage; len(found) > 0 {
			w.Fatal(found)
		}
	})
}

func TestASupersededCoordinatorCannotConfirmItsStep(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		old := w.series
		w.must(w.resume())
		w.must(w.round(old, true))
		if err := old.Confirm(w.Context()); !errors.Is(err, ErrSuperseded) {
			w.Fatal(err)
		}
	})
}

func TestMomentsExpireAlthoughEachHasANewCoordinator(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		for range 100 {
			w.must(w.resume())
			w.run(time.Second)
		}
		if window := w.open().Window(); window.Newest.Sub(window.Oldest) != testRetention {
			w.Fatal(window)
		}
	})
}

func TestTheKeeperWaitsForARoundThatIsUnderWay(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		p := w.create(true)
		w.produce(p)
		w.upload(p)
		w.garbage = w.store.Keys(object.KeyPrefix) // the round has read the entry before
		w.must(w.collect())
		w.run(time.Minute)
		w.checkAll()
	})
}

func TestAppendGoesOnDuringAPass(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		p := w.create(false)
		w.run(2*testRetention, p)
		w.must(w.resume())
		release := w.store.Stall(bucket.OpGet)
		done := make(chan error)
		go func() { done <- w.maintain(w.series) }()
		for range 5 {
			w.produce(p)
			w.must(w.round(w.series, true))
		}
		release()
		w.must(<-done)
		if m := w.newest(); !m.Time.Equal(time.Now()) {
			w.Errorf("the newest moment is of %v", m.Time)
		}
		w.checkAll()
	})
}

func TestAFailedPassIsReportedUntilOneSucceeds(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		w.store.Fail(errInjected, bucket.OpDelete)
		for range 2 {
			if err := w.maintain(w.series); !errors.Is(err, errInjected) {
				w.Fatal(err)
			}
		}
		w.store.Fail(nil)
		time.Sleep(time.Minute)
		w.must(w.maintain(w.series))
	})
}

func TestRunsKeepTheirOrderAcrossFullPacks(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		packs, positions, want := NewPackWriter(w.store, 1), Positions{}, contents{}
		b := batch.NewBuilder()
		b.Add(0, nil, make([]byte, maxPackBytes/4))
		large := b.Build(nil)
		for offset := range protocol.Offset(3) {
			batch.Place(large, offset, 0)
			for _, p := range []protocol.TopicIDPartition{{Partition: 1}, {Partition: 0}} {
				w.must(packs.Add(w.Context(), Run{Partition: p, Chain: 1, From: offset, Next: offset + 1}, large))
				positions[p] = Position{Chain: 1, End: offset + 1}
				want[p] = append(want[p], large...)
			}
		}
		stored, err := packs.Finish(w.Context())
		w.must(err)
		w.wantKeys(packsPrefix, 2)
		step := Step{Time: time.Now(), IsMoment: true, Image: image.Empty(), Packs: stored, Changed: positions}
		w.must(w.series.Append(w.Context(), step))
		w.moments[step.Time.UnixMilli()] = want
		w.checkAll()
	})
}

func TestFindingAMomentTakesFewRequests(t *testing.T) {
	inWorld(t, 0, func(w *world) {
		for range 1000 {
			w.must(w.round(w.series, true))
		}
		w.newest()
		if gets := w.store.Count(bucket.OpGet); gets > 1+stepsPerCheckpoint+stepsPerFull {
			w.Fatalf("%d requests", gets)
		}
	})
}

// FuzzDecode gives the decoders bodies that the frame's checksum would keep from them, and uses what they accept.
func FuzzDecode(f *testing.F) {
	p := protocol.TopicIDPartition{ID: protocol.TopicID{1}}
	l := emptyLedger()
	step := l.plan(&Step{
		IsMoment: true, Settings: Settings{1: {"a": "b"}}, Packs: []Pack{{Step: 1, IndexBytes: 40}},
		Changed: Positions{p: {Chain: 1, End: 9, Entry: &catalog.Entry{End: 5, Ranges: []object.Range{{Next: 5}}}}},
	}, true)
	l.apply(step)
	for key, data := range map[string][]byte{step.name().key(): step.encode(), "": l.encode("")} {
		d, err := frame.Open(key, data)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(d.B)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if runs, err := (Pack{DataBytes: 100}).decodeIndex(&frame.Decoder{B: body}); err == nil {
			if slices.ContainsFunc(runs, func(r storedRun) bool { return r.size < 0 || r.position+r.size > 100 }) {
				t.Fatalf("%+v", runs)
			}
		}
		l, err := decodeLedger(&frame.Decoder{B: body}, head{})
		if err != nil {
			l = emptyLedger()
		}
		if step, err := decodeStep(&frame.Decoder{B: body}); err == nil {
			l.apply(step)
		}
		l.upTo(l.window().NewestID)
		for p, position := range l.positions {
			if position.Entry != nil {
				l.objects[p].foldMerges(func(object.Range) bool { return true }).entryAt(l.last, position)
			}
		}
		d, err := frame.Open("", l.encode(""))
		if err != nil {
			t.Fatal(err)
		}
		if again, err := decodeLedger(d, head{}); err != nil || !bytes.Equal(again.encode(""), l.encode("")) {
			t.Fatalf("the ledger changes when it is stored: %v", err)
		}
	})
}
