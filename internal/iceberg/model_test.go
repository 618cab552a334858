package iceberg

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/record"
	"ottla/internal/iceberg/table"
	"ottla/internal/iceberg/tabletest"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/storage/bucket"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

type place struct {
	partition int32
	offset    protocol.Offset
}

// In the mode schema no record decodes, so switching modes spreads the records over both tables.
func TestEachRecordIsInOneTableOnceUnderRandomFaults(t *testing.T) {
	events, seeds := map[string]int{}, uint64(10)
	if testing.Short() {
		seeds = 5
	}
	// The brokers' goroutines draw from one source, so the scheduler decides which seed meets the rarest outcome.
	for seed := uint64(0); seed < seeds || (len(events) < 4 && seed < 50); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, want := newWorld(t, seed), map[place]string{}
				w.setFaults(25)
				for range 120 {
					w.step(want)
					time.Sleep(time.Duration(w.draw(4e8)))
				}
				w.settle()
				if got := w.audit(want); got != len(want) {
					t.Errorf("the tables have %d of %d records", got, len(want))
				}
				w.expectNoGarbage()
				for event, n := range locked(w, func() map[string]int { return maps.Clone(w.events) }) {
					events[event] += n
				}
			})
		})
	}
	if len(events) != 4 {
		t.Errorf("not every outcome of a swap has occurred: %v", events)
	}
}

func (w *world) step(want map[place]string) {
	switch n, which := w.draw(20), w.draw(worldSize); {
	case n < 11:
		w.produce(which, want)
	case n < 14:
		w.inform(which)
	case n < 17:
		w.apply(record.Of(&record.PartitionChange{
			TopicId: worldTopic[:], Partition: int32(w.draw(2)), Leader: new(int32(which)),
		}))
		w.inform(which)
	case n < 18:
		w.restart(which)
	case n < 19:
		w.setMode([]string{config.TableKeyValue, config.TableSchema}[w.draw(2)])
	default:
		w.audit(want)
	}
}

func (w *world) produce(partition int, want map[place]string) {
	b, values := batch.NewBuilder(), make([]string, 1+w.draw(12))
	days := 2 + w.draw(2)*8 // many days fill a job's memory in the middle of a batch
	for i := range values {
		values[i] = strings.Repeat(fmt.Sprint("v", w.draw(1e9)), 1+w.draw(200))
		b.Add(int64(w.draw(days))*86_400_000-1, nil, []byte(values[i]))
	}
	committed := w.draw(5) > 0
	base := w.append(partition, w.draw(3), b, committed, nil)
	for i, value := range values {
		if committed {
			want[place{int32(partition), base + protocol.Offset(i)}] = value
		}
	}
}

func (w *world) settle() {
	w.setFaults(0)
	for range 60 {
		for broker := range worldSize {
			w.inform(broker)
		}
		time.Sleep(time.Second)
	}
}

// committed returns the controller's version, while everything else stands still.
func (w *world) committed() (ctx context.Context, pointer *state.Table, tables []*table.Table) {
	synctest.Wait()
	ctx = context.WithValue(w.Context(), auditKey{}, true)
	if pointer = locked(w, func() *state.Table { return w.image.Table(worldTopic) }); pointer == nil {
		return ctx, nil, nil
	}
	for _, object := range []state.Object{pointer.Main, pointer.Side} {
		if object.Key != "" {
			t, err := table.Load(ctx, w.store, object)
			w.check(err)
			tables = append(tables, t)
		}
	}
	return ctx, pointer, tables
}

// audit checks that the tables have exactly the records below the positions, and returns their number.
func (w *world) audit(want map[place]string) int {
	ctx, pointer, tables := w.committed()
	got := map[place]string{}
	for _, t := range tables {
		rows, err := tabletest.Rows(ctx, w.memory, t, t.Metadata().CurrentSnapshotID)
		w.check(err)
		for _, row := range rows {
			at := place{int32(row["partition"].Int), protocol.Offset(row["offset"].Int)}
			if _, twice := got[at]; twice {
				w.Fatalf("%+v is there twice", at)
			}
			got[at] = string(row["value"].Bytes)
		}
	}
	below := maps.Clone(want)
	maps.DeleteFunc(below, func(at place, _ string) bool { return at.offset >= pointer.Position(at.partition).Offset })
	if !maps.Equal(got, below) {
		w.Fatalf("the %d rows are not the %d records below %+v", len(got), len(below), pointer)
	}
	return len(got)
}

// expectNoGarbage needs tables whose earlier snapshots have expired.
func (w *world) expectNoGarbage() {
	_, pointer, tables := w.committed()
	var surplus int64
	for _, t := range tables {
		surplus -= t.Summary().Files
	}
	for _, key := range w.memory.Keys("") {
		if !strings.HasPrefix(key, pointer.Directory) {
			w.Errorf("%s belongs to no table", key)
		} else if strings.HasSuffix(key, ".parquet") {
			surplus++
		}
	}
	if surplus != 0 {
		w.Errorf("the store has %d more data files than the tables", surplus)
	}
}

func TestABatchThatCannotBeParsedGoesToTheSideTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, b := newWorld(t, 0), batch.NewBuilder()
		b.Add(0, nil, []byte("good"))
		second := b.Size()
		b.Add(0, nil, []byte("also good"))
		want := map[place]string{{0, 0}: "good", {0, 2}: "good", {0, 3}: "also good"}
		w.append(0, 0, b, true, func(whole []byte) {
			whole[second] = 0x7e // a length beyond the batch
			want[place{0, 1}] = string(whole)
		})
		w.append(0, 0, b, true, nil)
		flushed, err := w.service(0).Flush(t.Context(), "t")
		if w.check(err); w.audit(want) != 4 || flushed[0].Rejected != 1 {
			t.Errorf("the flush reports %+v", flushed)
		}
	})
}

func TestAFailingStoreIsReportedUntilItWorks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, b := newWorld(t, 0), batch.NewBuilder()
		w.settle()
		w.memory.Fail(errInjected, bucket.OpPut)
		b.Add(0, nil, nil)
		w.append(0, 0, b, true, nil)
		flushed, err := w.service(0).Flush(t.Context(), "")
		if w.check(err); !strings.Contains(flushed[0].Error, errInjected.Error()) || flushed[0].Retry {
			t.Errorf("the flush reports %+v", flushed)
		}
		for _, failing := range []bool{true, false} {
			time.Sleep(3 * time.Minute)
			tables, led := w.service(0).Status("t")
			if tables[0].Commit.FailingMs > 170_000 != failing || led[0].Overdue != failing ||
				led[0].LagRecords != oneIf(failing) {
				t.Errorf("failing: %v, but the status is %+v, %+v", failing, tables, led)
			}
			w.memory.Fail(nil)
		}
	})
}
