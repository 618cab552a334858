package iceberg

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/record"
	"ottla/internal/base/tableconfig"
	"ottla/internal/iceberg/table"
	"ottla/internal/iceberg/tabletest"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/status"
	"ottla/log/batch"
	"ottla/protocol/config"
)

// inWorld runs a test with these topic configs, as names and values in turn, and room for many rows in a file.
func inWorld(t *testing.T, seed uint64, configs []string, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, seed)
		w.fileBytes = 1 << 20
		for i := 0; i < len(configs); i += 2 {
			w.setConfig(configs[i], configs[i+1])
		}
		w.restartAll()
		w.flush()
		test(w)
	})
}

func (w *world) restartAll() {
	for broker := range worldSize {
		w.restart(broker)
	}
}

// put appends a record. An empty key or value is null.
func (w *world) put(partition int, timestampMs int64, key, value string) {
	b := batch.NewBuilder()
	b.Add(timestampMs, append([]byte(nil), key...), append([]byte(nil), value...))
	w.append(partition, 0, b, true, nil)
}

func (w *world) flush() {
	w.Helper()
	if flushed, err := w.service(0).Flush(w.Context(), "t"); err != nil || flushed[0].Error != "" {
		w.Fatalf("flush: %+v, %v", flushed, err)
	}
}

func (w *world) retry(wantRejected int64) {
	w.Helper()
	got, err := w.service(0).Retry(w.Context(), "t", false)
	if err != nil || got[0].Error != "" || got[0].Rejected != wantRejected {
		w.Fatalf("retry: %+v, %v; want %d rejected", got, err, wantRejected)
	}
}

func (w *world) mainRows() (*table.Table, []tabletest.Row) {
	ctx, _, tables := w.committed()
	rows, err := tabletest.Rows(ctx, w.memory, tables[0], tables[0].Metadata().CurrentSnapshotID)
	w.check(err)
	if counted := tables[0].Summary().Rows; counted != int64(len(rows)) {
		w.Fatalf("the table has %d rows, and its summary says %d", len(rows), counted)
	}
	return tables[0], rows
}

// expectByKey compares a column of the main table.
func (w *world) expectByKey(column string, want map[string]string) {
	w.Helper()
	_, rows := w.mainRows()
	got := map[string]string{}
	for _, row := range rows {
		got[string(row["key"].Bytes)] = string(row[column].Bytes)
	}
	if len(rows) != len(want) || !maps.Equal(got, want) {
		w.Fatalf("got %d rows: %.40v\nwant %d: %.40v", len(rows), got, len(want), want)
	}
}

var upsertBySchema = []string{tableconfig.Upsert, "true", config.IcebergMode, config.TableSchema}

// Keys change their partition, and some values are rejected until the schema is corrected.
func TestAnUpsertTableHasTheLatestValueOfEachKeyUnderRandomFaults(t *testing.T) {
	for seed := range uint64(4) {
		inWorld(t, seed, upsertBySchema, func(w *world) {
			w.register(closedSchema)
			want, now := map[string]string{}, int64(0)
			w.setFaults(15)
			for range 60 {
				for range w.draw(30) {
					now++
					key := fmt.Sprint("k", w.draw(150))
					want[key] = fmt.Sprint(now)
					value := fmt.Sprintf(`{"v": "%d"%s}`, now, strings.Repeat(`, "new": 1`, w.draw(10)/9))
					if w.draw(4) == 0 {
						value = ""
						delete(want, key)
					}
					w.put(w.draw(worldSize), now, key, value)
				}
				if w.draw(8) == 0 {
					w.lead(w.draw(worldSize))
				}
				time.Sleep(time.Duration(w.draw(1e9)))
			}
			w.lead(0)
			w.settle()
			w.register(`{"properties": {"v": {"type": "string"}, "new": {"type": "integer"}}}`)
			w.retry(0)
			w.expectByKey("v", want)
			w.settle()
			w.expectNoGarbage()
		})
	}
}

// lead makes a broker the committer, and does not tell the previous one.
func (w *world) lead(broker int) {
	w.apply(record.Of(&record.PartitionChange{TopicId: worldTopic[:], Leader: new(int32(broker))}))
	w.restart(broker)
}

func TestAnUpsertTableDoesNotGrowWithUpdatesAndDeletedKeys(t *testing.T) {
	inWorld(t, 0, []string{tableconfig.Upsert, "true"}, func(w *world) {
		w.put(0, 0, "", "rejected for lack of a key")
		for i := range 100 {
			w.put(0, int64(-i), "stays", fmt.Sprint(i)) // within a partition, timestamps do not count
			w.put(1, 0, fmt.Sprint(i), "v")
			w.put(1, 0, fmt.Sprint(i-1), "")
			w.flush()
		}
		w.expectByKey("value", map[string]string{"stays": "99", "99": "v"})
		main, _ := w.mainRows()
		snapshots := main.Metadata().Snapshots
		if s := snapshots[len(snapshots)-1].Summary; s.TotalRows > 10 {
			t.Errorf("the table has kept too much: %+v", s)
		}
		w.retry(1)
	})
}

// deleteAFew fills the table with 200 rows in several files, deletes 20, and returns the others.
func (w *world) deleteAFew() map[string]string {
	w.fileBytes = 16 << 10 // so that an erasure takes several commits
	w.restartAll()
	want := map[string]string{}
	for i := range 200 {
		value := make([]byte, 250)
		rand.Read(value)
		want[fmt.Sprint(i)] = hex.EncodeToString(value)
		w.put(0, 0, fmt.Sprint(i), want[fmt.Sprint(i)])
	}
	w.flush()
	for i := 0; i < 200; i += 10 {
		delete(want, fmt.Sprint(i))
		w.put(0, 0, fmt.Sprint(i), "")
	}
	w.flush()
	return want
}

func (w *world) awaitErasure() {
	for broker := range worldSize { // spares the test the rounds in between
		w.service(broker).Close()
	}
	time.Sleep(erasureInterval)
	w.restartAll()
	time.Sleep(10 * time.Second)
}

func (w *world) deletedRows() int64 {
	main, _ := w.mainRows()
	return main.Summary().DeletedRows
}

func TestAFewDeletedRowsLeaveTheFilesWithinTwoErasures(t *testing.T) {
	for _, mode := range []string{config.TableKeyValue, config.TableDisabled} {
		inWorld(t, 0, []string{tableconfig.Upsert, "true"}, func(w *world) {
			want := w.deleteAFew()
			w.setMode(mode)
			for range 2 {
				if got := w.deletedRows(); got < 20 {
					t.Fatalf("only %d deleted rows are left before an erasure has covered their files", got)
				}
				w.awaitErasure()
			}
			w.expectByKey("value", want)
			tombstones := map[string]int64{config.TableDisabled: 20}[mode] // earlier records may still come
			if got := w.deletedRows(); got != tombstones {
				t.Errorf("%s: got %d deleted rows, want %d", mode, got, tombstones)
			}
			w.expectNoGarbage()

			before, _ := w.mainRows()
			w.awaitErasure()
			if after, _ := w.mainRows(); after.Metadata().CurrentSnapshotID != before.Metadata().CurrentSnapshotID {
				t.Errorf("%s: an erasure has rewritten files from which it can take nothing", mode)
			}
		})
	}
}

func TestAnErasurePassesOverATombstoneThatTheSideTableHolds(t *testing.T) {
	inWorld(t, 0, upsertBySchema, func(w *world) {
		w.register(closedSchema)
		w.put(0, 1, "k", "rejected")
		w.put(0, 2, "k", "")
		w.flush()
		before, _ := w.mainRows()
		w.awaitErasure()
		w.awaitErasure()
		after, _ := w.mainRows()
		if after.Metadata().CurrentSnapshotID != before.Metadata().CurrentSnapshotID || w.deletedRows() != 1 {
			t.Errorf("the tombstone's file was rewritten: %+v", after.Summary())
		}
	})
}

func TestAnErasureThatLacksSpaceIsReportedAndLetsNewRowsPass(t *testing.T) {
	for _, cause := range []string{"too little free space", errInjected.Error()} {
		inWorld(t, 0, []string{tableconfig.Upsert, "true"}, func(w *world) {
			want := w.deleteAFew()
			w.awaitErasure()
			var full atomic.Bool
			full.Store(true)
			if cause == errInjected.Error() {
				w.memory.Before(func(_ context.Context, c buckettest.Call) error {
					if full.Load() && c.Op == bucket.OpPut && strings.HasSuffix(c.Key, ".parquet") && c.Size > 8<<10 {
						return errInjected
					}
					return nil
				})
			} else {
				w.spare = func() int64 { return map[bool]int64{true: 8 << 10, false: 1 << 20}[full.Load()] }
			}
			w.awaitErasure()
			want["new"] = "row"
			w.put(0, 0, "new", "row")
			w.flush()
			w.expectByKey("value", want)
			time.Sleep(10 * time.Second)
			if main, _ := w.mainRows(); len(main.Metadata().Snapshots) != 1 || w.deletedRows() < 15 {
				t.Errorf("%s: %d snapshots, and %+v", cause, len(main.Metadata().Snapshots), main.Summary())
			}
			described := func() status.Table {
				broker := committerOf(w.service(0).image.Load(), worldTopic)
				return w.service(int(broker)).committersOf("t")[0].describe(true)
			}
			if d := described(); !strings.Contains(d.Maintenance.Error, cause) || d.Commit.Error != "" {
				t.Errorf("%s: maintenance has %+v, and commits have %+v", cause, d.Maintenance, d.Commit)
			}

			full.Store(false)
			time.Sleep(time.Minute)
			w.expectByKey("value", want)
			if got, d := w.deletedRows(), described(); got != 0 || d.Maintenance.Error != "" {
				t.Errorf("%s: with space, %d deleted rows stay, and maintenance has %+v", cause, got, d.Maintenance)
			}
			w.expectNoGarbage()
		})
	}
}

func TestDeletedRowsStayDeletedWhenTheStoreMoves(t *testing.T) {
	inWorld(t, 0, []string{tableconfig.Upsert, "true"}, func(w *world) {
		want := map[string]string{}
		for i := range 11 {
			want[fmt.Sprint(i%10)] = fmt.Sprint(i)
			w.put(0, 0, fmt.Sprint(i%10), fmt.Sprint(i))
		}
		w.flush()
		w.store.URL = "s3://other"
		w.restartAll()
		w.flush()
		w.expectByKey("value", want)
		if main, _ := w.mainRows(); main.Summary().Files != 2 || main.Summary().Snapshots != 1 {
			t.Errorf("want a data file and a delete file in one snapshot: %+v", main.Summary())
		}
	})
}

func TestAValueThatDebeziumLeavesOutComesFromThePreviousRow(t *testing.T) {
	const unchanged = "__debezium_unavailable_value"
	inWorld(t, 0, upsertBySchema, func(w *world) {
		w.register(`{"properties": {"v": {"type": "string"}}}`)
		set := func(key string, values ...string) {
			for _, v := range values {
				w.put(0, 0, key, `{"v": "`+v+`"}`)
			}
		}
		want := map[string]string{"changed": "2", "new": "3", "unknown": unchanged, "reused": unchanged}
		for i := range 8 { // more than fit into memory together
			want[fmt.Sprint(i)] = strings.Repeat(fmt.Sprint(i), 200_000)
			set(fmt.Sprint(i), want[fmt.Sprint(i)])
		}
		set("changed", "1")
		set("reused", "of another row")
		w.flush()
		set("changed", unchanged, "2", unchanged)
		set("new", "3")
		w.put(0, 0, "reused", "")
		for key := range want {
			set(key, unchanged)
		}
		w.flush()
		w.expectByKey("v", want)

		w.put(1, -1, "late", `{"v": "old"}`)
		w.put(0, 9, "late", `{"v": "`+unchanged+`"}`)
		w.flush()
		w.put(1, 5, "late", `{"v": "new"}`)
		w.flush()
		if tables, _ := w.service(0).Status("t"); tables[0].Unavailable != 3 {
			t.Errorf("want two placeholders and a late record reported: %+v", tables)
		}
	})
}

const closedSchema = `{"properties": {"v": {"type": "string"}}, "additionalProperties": false}`

func TestARetryDoesNotBringBackAKeyThatWasDeletedUnderAnotherSchema(t *testing.T) {
	key := func(idType string) string {
		return `{"schema":{"type":"struct","fields":[{"field":"id","type":"` + idType + `"}]},"payload":{"id":1}}`
	}
	inWorld(t, 0, upsertBySchema, func(w *world) {
		w.register(closedSchema)
		w.put(0, 0, "stray", "")
		w.put(0, 0, key("int32"), `{"v": "1"}`)
		w.put(0, 0, key("int32"), `{"new": 1}`)
		w.put(0, 0, key("int64"), "")
		w.flush()
		w.put(0, 0, "other", `{"v": "2"}`)
		w.flush()
		w.register(`{"properties": {"v": {"type": "string"}}}`)
		w.retry(0)
		w.expectByKey("v", map[string]string{"other": "2"})
	})
}

func TestKeysThatMayMissTheirRowsAreReported(t *testing.T) {
	const first = `{"schema":{"type":"struct","name":"Key","fields":[{"field":"id","type":"int32"},` +
		`{"field":"site","type":"string"}]},"payload":{"id":1,"site":"a"}}`
	for _, c := range []struct {
		edits []string
		form  string // empty if the key finds its row
	}{
		{[]string{"int32", "int64"}, ""},
		{[]string{"Key", "Renamed"}, "JSON Renamed{id: number, site: string}"},
		{[]string{`"int32"`, `"int64","name":"io.debezium.time.MicroTime"`, ":1", ":1000"},
			"JSON Key{id: micros, site: string}"},
		{[]string{"site", "shop"}, "JSON Key{id: number, shop: string}"},
		{[]string{"int32", "string", ":1", `:"1"`}, "JSON Key{id: string, site: string}"},
		{[]string{`,{"field":"site","type":"string"}`, "", `,"site":"a"`, ""}, "JSON Key{id: number}"},
		{[]string{first, `{"id":1,"site":"a"}`}, "plain JSON {id:number,site:string}"},
		{[]string{first, "1a"}, "no schema"},
	} {
		inWorld(t, 0, upsertBySchema, func(w *world) {
			w.register(closedSchema)
			for _, key := range []string{first, strings.NewReplacer(c.edits...).Replace(first), first} {
				w.put(0, 0, key, `{"v": "1"}`)
				w.flush()
			}
			rows, report := int64(1), ""
			if c.form != "" {
				rows, report = 2, `the keys have had the forms ["JSON Key{id: number, site: string}" "`+c.form+`"]`
			}
			if got := w.describe(); got.Rows != rows || got.KeysChanged != report {
				t.Errorf("after %q, want %d rows and the report %s: %+v", c.edits, rows, report, got)
			}
		})
	}
}

func TestALostFileEndsARetryAndOneOfTheSideTableStopsNoCommit(t *testing.T) {
	for _, lost := range []string{"", "-errors"} {
		inWorld(t, 0, upsertBySchema, func(w *world) {
			w.put(0, 0, "rejected", `{"v": "1"}`) // there is no schema yet
			w.put(0, 0, "deleted", "")
			w.flush()
			ctx, pointer, _ := w.committed()
			w.check(w.memory.Delete(ctx, w.memory.Keys(pointer.Directory+lost+"/data/")))
			w.register(`{"properties": {"v": {"type": "string"}}}`)
			if got, err := w.service(0).Retry(ctx, "t", false); err != nil || !strings.Contains(got[0].Error, "not found") {
				t.Errorf("retry: %+v, %v", got, err)
			}
			if lost != "" {
				w.put(0, 0, "k", `{"v": "1"}`)
				w.flush()
				w.expectByKey("v", map[string]string{"k": "1"})
			}
		})
	}
}

func TestATableWithRowsDoesNotBecomeAnUpsertTable(t *testing.T) {
	inWorld(t, 0, nil, func(w *world) {
		w.put(0, 0, "k", "v")
		w.flush()
		w.setConfig(tableconfig.Upsert, "true")
		if got, err := w.service(0).Flush(w.Context(), "t"); err != nil || !strings.Contains(got[0].Error, "table drop") {
			t.Errorf("flush: %+v, %v", got, err)
		}
	})
}
