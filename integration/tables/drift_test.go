//go:build tables

package tables

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/lake"
	"ottla/internal/iceberg/tabletest"
)

const jsonMode = "ottla.iceberg.mode=json"

// drifting is a topic whose JSON keeps changing.
type drifting struct {
	*cluster
	cl     *kgo.Client
	rng    *rand.Rand
	upsert bool
	stream bool // Spark reads a stream
	sent   int
	latest map[int]int // by key, the field n of its last record
	values []string    // by n
}

// everyValueOfDriftingJSONIsFound kills nodes while columns are added and widened.
func everyValueOfDriftingJSONIsFound(upsert bool) func(*testing.T, *cluster) {
	return func(t *testing.T, c *cluster) {
		c.suite = new(*c.suite)
		c.readers = append(slices.Clone(c.readers), lake.StartReader(t, "clickhouse"))
		c.form(3)
		c.create("t", 3, jsonMode, keepForever, fmt.Sprint("ottla.iceberg.upsert=", upsert))
		cl := c.client(kgo.AllowIdempotentProduceCancellation())
		d := &drifting{cluster: c, cl: cl, rng: rand.New(rand.NewPCG(1, 1)), upsert: upsert, latest: map[int]int{}}
		d.send(0)
		c.flush("t")
		d.readDuringAWidening()
		for step := 2; step <= 10; step++ {
			d.send(float64(step) / 10)
			if step%2 == 0 {
				c.AwaitHealth() // or it may be a partition's only in-sync replica
				n := c.Nodes[d.rng.IntN(len(c.Nodes))]
				n.Kill()
				d.send(float64(step) / 10)
				c.Start(n)
			}
		}
		c.AwaitHealth()
		c.flush("t")
		d.expectAll(d.latest)
		if health := c.Ottla("cluster", "health"); strings.Contains(health, "table") {
			t.Errorf("health names a table:\n%s", health)
		}
		c.Ottla("storage", "verify", "--deep")
	}
}

// aNewStreamGetsEveryValueAfterAWidening also has a file that the widening does not rewrite.
func aNewStreamGetsEveryValueAfterAWidening(t *testing.T, c *cluster) {
	c.form(1)
	c.create("t", 3, jsonMode, keepForever)
	d := &drifting{cluster: c, cl: c.client(), latest: map[int]int{}, stream: true}
	for n, member := range []string{`"other":1`, `"amount":10`, `"amount":9.5`, `"amount":100`} {
		d.sendValues(fmt.Sprintf(`{"n":%d,%s}`, n, member))
		c.flush("t")
	}
	d.expectAll(d.latest)
}

func (d *drifting) send(progress float64) {
	var values []string
	for i := range 150 {
		values = append(values, tabletest.Drifting(d.rng, d.sent+i, progress))
	}
	d.sendValues(values...)
}

func (d *drifting) sendValues(values ...string) {
	var records []*kgo.Record
	for _, value := range values {
		key := d.sent
		if d.upsert {
			key = d.rng.IntN(600)
		}
		records = append(records,
			&kgo.Record{Topic: "t", Partition: int32(key % 3), Key: fmt.Append(nil, key), Value: []byte(value)})
		d.latest[key], d.values, d.sent = d.sent, append(d.values, value), d.sent+1
	}
	d.produce(d.cl, records...)
}

// readDuringAWidening holds the committer's first upload after a fraction. The fraction is the next record, so that
// is the widening's. The committer then dies.
func (d *drifting) readDuringAWidening() {
	before, committer := maps.Clone(d.latest), d.committer()
	sendFraction := func() { d.sendValues(fmt.Sprintf(`{"n":%d,"amount":9.5}`, d.sent)) }
	d.duringUploadAfter(sendFraction, committer, dataFile, func() {
		d.expectAll(before)
		committer.Kill()
	})
	d.Start(committer)
	d.AwaitHealth()
	d.flush("t")
	d.expectAll(d.latest)
}

// expectAll wants each reader to find all values of these records.
func (d *drifting) expectAll(latest map[int]int) {
	d.t.Helper()
	byCatalog := d.query("ottla.t")
	byCatalog.Stream = d.stream
	byLocation := d.query(d.awaitRows(catalogOf(d.Nodes[0]), "ottla.t", len(latest)).Location)
	byLocation.Catalog = nil // ClickHouse's reader gives a catalog's database no endpoint
	for _, reader := range d.readers {
		q, got := byCatalog, lake.Result{}
		if reader.Name == "clickhouse" {
			q = byLocation
		}
		need(d.t, reader.Call(q, &got))
		rows := map[string]lake.Row{}
		for _, row := range got.Rows {
			rows[fmt.Sprint(row["n"])] = row
		}
		if len(got.Rows) != len(latest) {
			d.t.Errorf("%s reads %d rows, want %d", reader.Name, len(got.Rows), len(latest))
		}
		for _, n := range latest {
			if row := rows[fmt.Sprint(n)]; !holds(row, parseJSON(d.values[n])) {
				d.t.Errorf("%s reads %s\nas %s", reader.Name, d.values[n], toJSON(row))
				break
			}
		}
	}
}

func parseJSON(text string) (v any) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&v) != nil {
		return nil
	}
	return v
}

// textOf undoes ClickHouse's hexadecimal strings.
func textOf(got any) string {
	text := fmt.Sprint(got)
	if decoded, err := hex.DecodeString(text); err == nil {
		return string(decoded)
	}
	return text
}

// holds reports whether a value in the form of lake.Row has all of a JSON value.
func holds(got, want any) bool {
	switch want := want.(type) {
	case json.Number:
		g, isNumber := new(big.Rat).SetString(fmt.Sprint(got))
		w, _ := new(big.Rat).SetString(string(want))
		return isNumber && g.Cmp(w) == 0
	case string:
		if day, err := time.Parse(time.DateOnly, want); err == nil && fmt.Sprint(got) == fmt.Sprint(day.Unix()/86400) {
			return true
		}
		at, err := time.Parse(time.RFC3339, want)
		return textOf(got) == want || (err == nil && fmt.Sprint(got) == fmt.Sprint(at.UnixMicro()))
	case []any:
		items, isList := got.([]any)
		return isList && slices.EqualFunc(items, want, holds)
	case map[string]any:
		object := objectOf(got)
		extra, _ := parseJSON(textOf(object["_extra"])).(map[string]any)
		for name, member := range want {
			if !holds(object[name], member) && !holds(extra[name], member) {
				return false
			}
		}
		return true
	}
	return want == nil || got == want
}

// objectOf takes a struct, or a map's pairs.
func objectOf(got any) map[string]any {
	if object, ok := got.(map[string]any); ok {
		return object
	}
	object := map[string]any{}
	pairs, _ := got.([]any)
	for _, pair := range pairs {
		object[textOf(pair.([]any)[0])] = pair.([]any)[1]
	}
	return object
}
