//go:build tables

package tables

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/lake"
)

// visit carries its schema, so that the column n can change from int32 to int64.
const visit = `{"schema":{"type":"struct","fields":[{"field":"n","type":"%s"},{"field":"page","type":"string"},
	{"field":"ok","type":"boolean"},{"field":"born","type":"int32","name":"io.debezium.time.Date"}]},
	"payload":{"n":%d,"page":%s,"ok":%t,"born":%d}}`

// addClickHouse is for cases that compare no strings, in a directory.
func (c *cluster) addClickHouse() {
	if !c.onS3 {
		c.suite = new(*c.suite)
		c.readers = append(slices.Clone(c.readers), lake.StartReader(c.t, "clickhouse"))
	}
}

func (c *cluster) expectOffsets(table, filter string, below int, wanted func(offset int) bool) {
	c.t.Helper()
	var want []lake.Row
	for offset := range below {
		if wanted(offset) {
			want = append(want, lake.Row{"offset": offset})
		}
	}
	q := c.query(table)
	q.Filter = filter
	c.readAll(q, func(_ *lake.Program, got lake.Result) error {
		for i, row := range got.Rows {
			got.Rows[i] = lake.Row{"offset": row["offset"]}
		}
		return sameRows(got.Rows, want)
	})
}

// Each commit has more hours and numbers than get a file of their own.
func filtersHoldAcrossPartitionSpecs(t *testing.T, c *cluster) {
	const each = 70
	c.addClickHouse()
	c.form(1)
	c.create("t", 1, schemaMode, keepForever, "ottla.iceberg.partition.by=page")
	cl, total, now := c.client(), 0, time.Now()
	for round, by := range []string{"page", "n", "hour", "month", "none", "ok", "born", "month(born)", "day(born)"} {
		c.Ottla("topic", "alter", "t", "--set", "ottla.iceberg.partition.by="+by)
		var records []*kgo.Record
		for i := range each {
			page := []string{`"home"`, `""`, "null"}[i%3]
			value := fmt.Appendf(nil, visit, []string{"int32", "int64"}[round/5], i-5, page, i%2 == 0, 20*(i%5)-40)
			at := now.Add(-time.Duration(i+1000*(i/60)) * time.Hour)
			records = append(records, &kgo.Record{Topic: "t", Value: value, Timestamp: at})
		}
		c.produce(cl, records...)
		c.flush("t")
		total += each
	}
	for filter, wanted := range map[string]func(int) bool{
		"":                    func(int) bool { return true },
		"page = 'home'":       func(i int) bool { return i%3 == 0 },
		"page = ''":           func(i int) bool { return i%3 == 1 },
		"page IS NULL":        func(i int) bool { return i%3 == 2 },
		"n = -2 OR n = 63":    func(i int) bool { return i == 3 || i == 68 },
		"ok = true":           func(i int) bool { return i%2 == 0 },
		"born < '1969-12-20'": func(i int) bool { return i%5 < 2 },
	} {
		c.expectOffsets("ottla.t", filter, total, func(offset int) bool { return wanted(offset % each) })
	}
	c.Ottla("topic", "alter", "t", "--yes", "--set", "ottla.iceberg.retention.ms=864000000")
	c.flush("t")
	c.expectOffsets("ottla.t", "", total, func(offset int) bool { return offset%each < 60 })
}

func readersApplyTheDeletesOfUpserts(t *testing.T, c *cluster) {
	c.addClickHouse()
	c.settings["ottla.iceberg.snapshots.max"] = "1"
	c.form(1)
	c.create("t", 1, keyValueMode, "ottla.iceberg.upsert=true")
	cl, total, latest := c.client(), 0, map[int]int{}
	for _, step := range []int{1, 7, 101, 103} { // the first file gets two delete files
		var records []*kgo.Record
		for key := 0; key < 20_000; key += step {
			r := &kgo.Record{Topic: "t", Key: fmt.Append(nil, key), Value: []byte("v")}
			latest[key] = total
			if total%10 == 0 {
				r.Value = nil
				delete(latest, key)
			}
			records, total = append(records, r), total+1
		}
		c.produce(cl, records...)
		c.flush("t")
	}
	live := map[int]bool{}
	for _, offset := range latest {
		live[offset] = true
	}
	c.expectOffsets("ottla.t", "", total, func(offset int) bool { return live[offset] })
	c.expectOffsets("ottla.t", `"offset" > 19000`, total, func(offset int) bool { return live[offset] && offset > 19000 })
	c.Ottla("storage", "verify", "--deep")
}
