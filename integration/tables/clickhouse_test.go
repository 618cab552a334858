//go:build tables

package tables

import (
	"testing"

	"ottla/integration/lake"
)

// ClickHouse has its own case, because its types cannot be compared with those of the other readers.
func clickHouseReadsATable(t *testing.T, c *cluster) {
	c.suite = new(*c.suite) // the other cases keep their readers
	c.readers = []*lake.Program{lake.StartReader(t, "clickhouse")}
	c.form(1)
	c.create("t", 2, keyValueMode, keepForever)
	for i := range 12 { // enough for a merge, and for versions with one digit and with two
		c.produce(c.client(), batch("t", 2, 10, "plain", day(i%2))...)
		c.flush("t")
	}
	want := withoutHeaders(rowsOf(c.consume("t")))
	check := func(_ *lake.Program, got lake.Result) error { return sameRows(withoutHeaders(got.Rows), want) }
	if !c.onS3 { // the reader gives a catalog's database no endpoint, so it would look for a bucket at Amazon
		c.readAll(c.query("ottla.t"), check)
	}
	byLocation := c.query(c.awaitRows(catalogOf(c.Nodes[0]), "ottla.t", len(want)).Location)
	byLocation.Catalog = nil
	c.readAll(byLocation, check)
}

func withoutHeaders(rows []lake.Row) []lake.Row {
	for _, row := range rows {
		delete(row, "headers")
	}
	return rows
}
