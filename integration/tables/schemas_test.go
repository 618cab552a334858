//go:build tables

package tables

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/integration/lake"
)

// version is a schema with records. testdata/formats.py makes them.
type version struct {
	Schema       string
	Payloads     [][]byte
	Columns      map[string]string // those that the version adds or widens
	Incompatible bool              // the registry accepts it only without a check
	Reported     string            // a column that the status must name as a conflict
	Inexact      []int             // the payloads whose rows also have the record's bytes
	Filters      map[string][]int  // the offsets that match each, once the version has been added
}

// history is a topic in the mode schema, which gets the versions one after the other.
type history struct {
	*cluster
	format, topic string
	versions      []version
	ids           []int // of the versions so far
	columns       map[string]string
}

func (c *cluster) newHistory(format, topic string) *history {
	h := &history{cluster: c, format: format, topic: topic, columns: map[string]string{
		"partition": "int", "offset": "long", "timestamp": "timestamptz", "key": "binary", "schema_id": "int",
		"headers": "list<struct<key:string,value:binary>>", "record_type": "string",
	}}
	need(c.t, c.formats.Call(map[string]any{"format": format, "history": topic}, &h.versions))
	c.create(topic, 2, schemaMode, keepForever)
	return h
}

func rowsEqualTheDecodedRecords(format string) func(*testing.T, *cluster) {
	return func(_ *testing.T, c *cluster) {
		c.form(1)
		c.newHistory(format, "types").showEveryType()
		c.newHistory(format, "changes").showSchemaChanges()
		if format == "PROTOBUF" {
			c.newHistory(format, "proto2").showSchemaChanges()
		}
	}
}

func (h *history) showEveryType() {
	v := h.versions[0]
	h.add(v)
	h.expectFiltered(v, h.expectDecoded())

	whole := framed(h.ids[0], v.Payloads[0])
	var bad []*kgo.Record
	for _, value := range [][]byte{{}, []byte(unframed), whole[:3], whole[:len(whole)-1], framed(999, v.Payloads[0])} {
		bad = append(bad, &kgo.Record{Topic: h.topic, Key: []byte(badKey), Value: value, Timestamp: day(0)})
	}
	if h.format == "PROTOBUF" {
		bad = bad[1:] // no bytes are a valid message without an id
	}
	tombstone := &kgo.Record{Topic: h.topic, Key: []byte("gone")}
	h.produce(h.client(), append(slices.Clip(bad), tombstone, &kgo.Record{Topic: h.topic, Value: whole})...)
	h.commitUntilMerged(h.topic, func() { h.send(0, 1) })
	h.expectDecoded()
	h.expectRejected(h.topic, bad)
}

func (h *history) showSchemaChanges() {
	for _, v := range h.versions {
		h.add(v)
		h.expectFiltered(v, h.expectDecoded())
		if status := h.Ottla("table", "describe", h.topic); v.Reported != "" &&
			!strings.Contains(status, "such values are in "+v.Reported) {
			h.t.Errorf("the status does not report %s:\n%s", v.Reported, status)
		}
	}
	for i := range h.versions { // old producers go on
		h.send(i, 1)
	}
	h.expectDecoded()
}

// expectFiltered wants each filter of a version to find its rows, and to skip files.
func (h *history) expectFiltered(v version, rows []lake.Row) {
	h.t.Helper()
	for filter, offsets := range v.Filters {
		var want []lake.Row
		for _, offset := range offsets {
			want = append(want, rows[offset])
		}
		h.expectTyped(filter, want)
		need(h.t, atMost("files read for "+filter, h.plan(h.where(filter)).Files, len(rows)-1))
	}
}

func (h *history) add(v version) {
	if v.Incompatible {
		none := sr.SetCompatibility{Level: sr.CompatNone}
		need(h.t, h.registry().SetCompatibility(patient(h.t), none, h.topic+"-value")[0].Err)
	}
	h.ids = append(h.ids, h.register(h.topic, h.format, v.Schema))
	maps.Copy(h.columns, v.Columns)
	if len(v.Inexact) > 0 {
		h.columns["value"] = "binary"
	}
	h.send(len(h.ids)-1, 0)
}

// send gives each payload of a version its own day, and thus its own file and statistics.
func (h *history) send(version int, partition int32) {
	var records []*kgo.Record
	for i, payload := range h.versions[version].Payloads {
		records = append(records, &kgo.Record{
			Topic: h.topic, Partition: partition, Timestamp: day(i), Value: framed(h.ids[version], payload),
		})
	}
	h.produce(h.client(), records...)
}

// expectDecoded compares the table with what Python's libraries make of a consumer's records, and returns that.
func (h *history) expectDecoded() (rows []lake.Row) {
	h.t.Helper()
	h.flush(h.topic)
	recordTypes := map[string]string{"AVRO": "Event", "PROTOBUF": "shop.Event", "JSON": h.topic + "-value"}
	for _, r := range h.consume(h.topic) {
		if r.Value == nil {
			rows = append(rows, rowOf(r))
		} else if string(r.Key) != badKey {
			id := int(binary.BigEndian.Uint32(r.Value[1:]))
			var fields lake.Row
			need(h.t, h.formats.Call(map[string]any{
				"format": h.format, "history": h.topic, "version": slices.Index(h.ids, id), "payload": r.Value[5:],
			}, &fields))
			fields["record_type"] = recordTypes[h.format]
			v := h.versions[slices.Index(h.ids, id)]
			if slices.ContainsFunc(v.Inexact, func(i int) bool { return slices.Equal(v.Payloads[i], r.Value[5:]) }) {
				setBinary(fields, "value", r.Value)
			}
			rows = append(rows, typedRowOf(r, id, fields))
		}
	}
	h.expectTyped("", rows)
	return rows
}

// expectTyped also checks the columns and their types.
func (h *history) expectTyped(filter string, rows []lake.Row) {
	h.t.Helper()
	h.readAll(h.where(filter), func(reader *lake.Program, got lake.Result) error {
		want := rows
		if reader == h.pyiceberg {
			got.Rows, want = h.emptyAsNull(got.Rows), h.emptyAsNull(rows)
		}
		err := sameRows(got.Rows, want)
		for _, column := range differences(got.Columns, h.columns) {
			err = errors.Join(err, fmt.Errorf("the type of %s", column))
		}
		return err
	})
}

func (h *history) where(filter string) lake.Query {
	q := h.query("ottla." + h.topic)
	q.Filter = filter
	return q
}

var collectionOfStructs = regexp.MustCompile(`^(list<|map<\w+,)struct<`)

// emptyAsNull allows for pyiceberg 0.12, which reads a null list or map of structs as an empty one.
func (h *history) emptyAsNull(rows []lake.Row) (changed []lake.Row) {
	for _, row := range rows {
		row = maps.Clone(row)
		maps.DeleteFunc(row, func(name string, value any) bool {
			return collectionOfStructs.MatchString(h.columns[name]) && toJSON(value) == "[]"
		})
		changed = append(changed, row)
	}
	return changed
}

// expectRejected wants the side table to have the records' bytes, each with a reason.
func (c *cluster) expectRejected(topic string, records []*kgo.Record) {
	c.t.Helper()
	c.readAll(c.query("ottla_errors."+topic), func(_ *lake.Program, got lake.Result) error {
		for _, row := range got.Rows {
			if reason, _ := row["reason"].(string); reason == "" {
				return fmt.Errorf("%v has no reason", row)
			}
			delete(row, "reason")
		}
		return sameRows(got.Rows, rowsOf(records))
	})
}

const (
	badKey   = "bad" // marks the records that must not decode
	unframed = "no schema id"
)

func framed(schemaID int, payload []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(schemaID)), payload...)
}

// typedRowOf returns a record's row in the mode schema.
func typedRowOf(r *kgo.Record, schemaID int, fields lake.Row) lake.Row {
	row := rowOf(r)
	delete(row, "value")
	row["schema_id"] = schemaID
	maps.Copy(row, fields)
	return row
}

func (c *cluster) registry() *sr.Client {
	client, err := sr.NewClient(sr.URLs("http://"+c.Nodes[0].HTTP+"/registry"), sr.HTTPClient(httpClient))
	need(c.t, err)
	return client
}

func (c *cluster) register(topic, format, text string) (id int) {
	c.t.Helper()
	schema := sr.Schema{Schema: text}
	need(c.t, schema.Type.UnmarshalText([]byte(format)))
	registered, err := c.registry().CreateSchema(patient(c.t), topic+"-value", schema)
	need(c.t, err)
	return registered.ID
}
