package iceberg

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/tableconfig"
	"ottla/internal/meta/trash"
	"ottla/log/batch"
	"ottla/protocol/config"
)

const msPerHour = 3_600_000

const visitSchema = `{"properties": {"page": {"type": "string"}, "n": {"type": "integer"}, "ok": {"type": "boolean"},
	"on": {"type": "string", "format": "date"}, "x": {"type": "number"}}}`

func TestFilesMergeToOneForEachPartitionOfEachSpec(t *testing.T) {
	inWorld(t, 0, []string{config.IcebergMode, config.TableSchema}, func(w *world) {
		w.register(visitSchema)
		var files int64
		for by, partitions := range map[string]int64{
			"hour": 6, "day": 3, "month": 1, "none": 1, "page": 3, "n": 6, "ok": 2, "on": 6, "month(on)": 2,
		} {
			w.setConfig(tableconfig.PartitionBy, by)
			for range 2 {
				w.flush()
				for i := range 6 {
					w.put(i%2, int64(i)*12*msPerHour, "", fmt.Sprintf(`{"page": %s, "n": %d, "ok": %t, "on": "1969-0%d-1%d"}`,
						[]string{`""`, `"é"`, "null"}[i%3], int64(i)<<40-1, i < 2, 1+i%2, i))
				}
			}
			w.flush()
			files += partitions
		}
		w.setMode(config.TableDisabled)
		w.restartAll()
		time.Sleep(62 * time.Minute)
		if main, rows := w.mainRows(); len(rows) != 9*12 || main.Summary().Files != files {
			t.Errorf("got %+v, want %d files", main.Summary(), files)
		}
	})
}

func TestScatteredTimestampsShareFiles(t *testing.T) {
	inWorld(t, 0, nil, func(w *world) {
		for commit := range 15 {
			b := batch.NewBuilder()
			for i := range 100 {
				b.Add(int64(100*commit+i)*24*msPerHour, nil, nil)
			}
			w.append(0, 0, b, true, nil)
			w.flush()
		}
		if main, rows := w.mainRows(); len(rows) != 1500 || main.Summary().Files > 540 {
			t.Errorf("got %+v", main.Summary())
		}
	})
}

func TestRowsExpireWithoutFurtherRecords(t *testing.T) {
	for _, by := range []string{"none", "hour"} {
		inWorld(t, 0, []string{config.IcebergMode, config.TableSchema, tableconfig.PartitionBy, by}, func(w *world) {
			w.register(visitSchema)
			now := time.Now().UnixMilli()
			for key, ms := range map[string]int64{"old": now - 5*msPerHour, "recent": now, "timeless": -1} {
				w.put(0, ms, key, "{}")
				w.put(0, ms, key, "rejected")
			}
			w.flush()
			w.setConfig(tableconfig.RetentionMs, "120000")
			w.put(0, now-msPerHour, "late", "{}")
			w.flush()
			w.expectByKey("page", map[string]string{"recent": "", "timeless": ""})
			time.Sleep(140 * time.Second)
			w.expectByKey("page", map[string]string{"timeless": ""})
			w.retry(1)
			w.settle()
			w.expectNoGarbage()
		})
	}
}

func TestRowsExpireAfterTheirTopicStopsWriting(t *testing.T) {
	disable := func(w *world) { w.setMode(config.TableDisabled) }
	moveToTrash := func(w *world) {
		w.apply(record.Of(&record.TopicRename{
			TopicId: worldTopic[:], Name: trash.HiddenName(worldTopic), Trashed: &record.Trashed{Name: "t", DeletedMs: 1},
		}))
	}
	purge := func(w *world) {
		img := locked(w, func() *image.Image { return w.image })
		w.apply(img.DeletionRecords(img.TopicByID(worldTopic))...)
	}
	unset := func(w *world) { w.setConfig(tableconfig.RetentionMs, "-1") }
	for name, c := range map[string]struct {
		steps []func(*world)
		rows  int64
	}{
		"disabled":              {[]func(*world){disable}, 0},
		"in the trash":          {[]func(*world){moveToTrash}, 0},
		"purged from the trash": {[]func(*world){moveToTrash, purge}, 0},
		"purged":                {[]func(*world){purge}, 0},
		"unset just before":     {[]func(*world){unset, purge}, 1},
	} {
		configs := []string{config.IcebergMode, config.TableSchema, tableconfig.RetentionMs, "10000"}
		inNewTable(t, 0, record.LevelOfSafeDefaults, configs, func(w *world) {
			w.register(visitSchema)
			w.put(0, time.Now().UnixMilli(), "k", "{}")
			w.put(0, time.Now().UnixMilli(), "k", "rejected")
			w.flush()
			for _, step := range c.steps {
				step(w)
			}
			w.restartAll()
			time.Sleep(15 * time.Second)
			_, _, tables := w.committed()
			if main, side := tables[0].Summary().Rows, tables[1].Summary().Rows; main != c.rows || side != c.rows {
				t.Errorf("%s: the tables have %d and %d rows, want %d", name, main, side, c.rows)
			}
		})
	}
}

func TestARetryMovesEachRecordOnceUnderRandomFaults(t *testing.T) {
	inWorld(t, 0, []string{config.IcebergMode, config.TableSchema}, func(w *world) {
		want := map[string]string{}
		for i := range 100 {
			want[fmt.Sprint(i)] = "home"
			w.put(i%worldSize, int64(i)*msPerHour, fmt.Sprint(i), `{"page": "home"}`)
		}
		w.put(0, 0, "bad", `{"page": 1}`)
		w.retry(101)
		w.fileBytes = 2 << 10
		w.register(visitSchema)
		w.setFaults(25)
		for range 5 {
			w.restart(0)
			_, err := w.service(0).Retry(w.Context(), "t", false)
			w.check(err)
		}
		w.settle()
		w.retry(1)
		w.expectByKey("page", want)
	})
}

func TestConfigsAreCheckedAgainstTheTopic(t *testing.T) {
	inWorld(t, 0, nil, func(w *world) {
		expect := func(name, value, refusal string) {
			t.Helper()
			err := w.service(0).CheckConfigs(w.Context(), "t", map[string]string{config.IcebergMode: "schema", name: value})
			if (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
				t.Errorf("%s=%s: got %v, want %q", name, value, err, refusal)
			}
		}
		expect(tableconfig.Upsert, "true", "")
		w.put(1, 0, "", "v")
		expect(tableconfig.Upsert, "true", "needs records with keys")
		w.put(2, 0, "k", "v")
		expect(tableconfig.Upsert, "true", "")

		expect(tableconfig.PartitionBy, "typo", "")
		expect(tableconfig.PartitionBy, "headers", "has the type list")
		w.register(visitSchema)
		expect(tableconfig.PartitionBy, "typo", "no column typo")
		expect(tableconfig.PartitionBy, "hour(on)", "has the type date")
		expect(tableconfig.PartitionBy, "page", "")

		w.setConfig(tableconfig.PartitionBy, "typo")
		w.flush()
		if got := w.describe(); got.Rows != 2 || !strings.Contains(got.Unpartitioned, "typo") {
			t.Errorf("the status is %+v", got)
		}
	})
}
