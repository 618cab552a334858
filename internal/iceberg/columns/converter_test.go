package columns

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
	"ottla/log/batch"
	"ottla/protocol/config"
)

const twoMessages = `syntax = "proto3"; message Order { string item = 1; } message Payment { string note = 1; }`

func keyValueFixture(t testing.TB) *fixture {
	return &fixture{t: t, Converter: NewConverter(nil, "t", Rules{Mode: config.TableKeyValue}, newTable(config.TableKeyValue))}
}

func TestKeyValueKeepsNullAndEmptyApart(t *testing.T) {
	f := keyValueFixture(t)
	headers := f.headers(batch.RecordHeader{Key: "a"}, batch.RecordHeader{Value: []byte{}},
		batch.RecordHeader{Key: "é\xff", Value: []byte{0xff}})
	f.expect(&Record{Partition: 1, Offset: 2, TimestampMs: 3, Key: []byte{}, Value: []byte{}, Headers: headers},
		`{partition=1 offset=2 timestamp=3000 key="" value="" `+
			`headers=[{key="a"} {key="" value=""} {key="é�" value="\xff"}]}`)
	f.expect(&Record{}, `{partition=0 offset=0 timestamp=0 headers=[]}`)
}

func TestTimestampsOutOfRangeAreNull(t *testing.T) {
	f := keyValueFixture(t)
	const msPerDay = 86_400_000
	for ms, day := range map[int64]int64{
		-1: datafile.Null, 0: 0, msPerDay - 1: 0, msPerDay: 1, year10000Ms - 1: 2_932_896,
		year10000Ms: datafile.Null, math.MaxInt64: datafile.Null,
	} {
		row, err := f.Convert(t.Context(), &Record{TimestampMs: ms})
		f.check(err)
		got := datafile.Daily.Of(typed.TimestampTZ, &row.Values[timestampAt]).Number
		if got != day || row.Values[timestampAt].Valid != (day != datafile.Null) {
			t.Errorf("%d ms: day %d of %s", ms, got, showRow(f.schema, row))
		}
	}
}

func TestHeadersAndReasonsAreBounded(t *testing.T) {
	f := keyValueFixture(t)
	f.expect(&Record{Headers: f.headers(make([]batch.RecordHeader, maxHeaders+1)...)}, "has 65537 headers")
	reason := f.reject(&Record{}, errors.New("\xff"+strings.Repeat("é", maxReasonBytes))).Values[reasonAt].Bytes
	if len(reason) > maxReasonBytes || !utf8.Valid(reason) {
		t.Errorf("the reason is %q", reason)
	}
}

func TestARecordWithTooManyHeadersIsWholeInTheSideTable(t *testing.T) {
	f := keyValueFixture(t)
	headers := f.headers(make([]batch.RecordHeader, maxHeaders+1)...)
	row, err := f.Convert(t.Context(), &Record{Offset: 7, TimestampMs: 3, Value: []byte("v"), Headers: headers})
	if err != nil {
		t.Fatal(err)
	}
	if _, whole := RecordOf(row.Values); whole {
		t.Error("a retry would take the batch for the record's value")
	}
	var found bool
	err = batch.Visit(row.Values[contentAt].Bytes, batch.MaxDecompressed, func(r *batch.Record) bool {
		found = r.Offset == 7 && r.Timestamp == 3 && string(r.Value) == "v" && r.Headers.Len() == maxHeaders+1
		return true
	})
	if err != nil || !found {
		t.Errorf("the row lacks the record: %v", err)
	}
}

func TestSchemaIDTellsTombstonesFromRecords(t *testing.T) {
	f := newFixture(t)
	f.register("t-value", api.Content{Text: `["null","string"]`})
	f.expect(withID(1, "\x02\x04hi"), `schema_id=1 headers=[] payload="hi"}`)
	f.expect(&Record{Key: []byte("k")}, `key="k" headers=[]}`)
	f.expect(withID(1, "\x00"), `schema_id=1 headers=[]}`)
}

func TestEachWayToNameASchema(t *testing.T) {
	f := newFixture(t)
	s := f.register("t-value", api.Content{Type: schema.Protobuf, Text: twoMessages})
	const payload, second = "\x0a\x02hi", "\x02\x02"
	for _, id := range [][]byte{schema.AppendID(nil, 1), append([]byte{1}, s.GUID[:]...)} {
		f.expect(&Record{Value: []byte(string(id) + "\x00" + payload)}, `schema_id=1 headers=[] item="hi"}`)
		f.expect(&Record{Value: []byte(string(id) + second + payload)}, `schema_id=1 headers=[] note="hi"}`)
		f.expect(&Record{Value: []byte(string(id) + payload)}, `] item="hi"}`) // as KafkaJS writes it
		f.expect(&Record{Value: []byte(payload), Headers: f.headers(
			batch.RecordHeader{Key: schema.ValueHeader, Value: []byte("superseded")},
			batch.RecordHeader{Key: schema.ValueHeader, Value: []byte(string(id) + second)},
		)}, `] note="hi"}`)
	}
}

func TestIndexesMayCountMapEntries(t *testing.T) {
	f := newFixture(t)
	f.register("t-value", api.Content{Type: schema.Protobuf, Text: `syntax = "proto3";
		message M { map<string, string> m = 1; message A { string a = 1; } message B { int32 b = 2; } }`})
	f.expect(withID(1, "\x04\x00\x02"+"\x10\x07"), "] b=7}")
	f.expect(withID(1, "\x04\x00\x02"+"\x0a\x02hi"), `] a="hi"}`)
}

func TestBadRecordsAreRejectedAndAddNoColumns(t *testing.T) {
	f := newFixture(t)
	f.record("t-value", "a")
	f.register("t-value", api.Content{Type: schema.Protobuf, Text: twoMessages})
	badHeader := f.headers(batch.RecordHeader{Key: schema.ValueHeader, Value: []byte("x")})
	f.expect(&Record{Value: []byte("plain")}, `value="plain" headers=[] reason="the value names no schema`)
	f.expect(&Record{Value: []byte{}}, `value="" headers=[] reason="the value names no schema`)
	f.expect(&Record{Value: []byte{2}, Headers: badHeader}, "the header __value_schema_id is invalid")
	f.expect(withID(1, "\xff"), "does not match schema 1")
	f.expect(withID(2, "\x7f"), "message indexes")
	f.expect(withID(2, "\x02\x10"), "schema 2 cannot be used")
	f.expect(withID(3, ""), "id 3 is not registered")
	if got := layout(f.Proposal()); got != "" {
		t.Errorf("the table has the columns %s", got)
	}
}

func TestProposalAccumulates(t *testing.T) {
	f := newFixture(t)
	a, b, c := f.record("t-value", "a"), f.record("t-value", "b"), f.record("t-value", "c")
	f.expect(a, "a=7")
	for _, r := range []*Record{b, c, b} {
		f.expectError(r, ErrNeedsColumns)
		f.expectError(a, nil)
	}
	if got := layout(f.Proposal()); got != "a:int b:int c:int" {
		t.Errorf("the proposal has %s", got)
	}
}

func wideRecord(prefix string, width int) api.Content {
	fields := make([]string, width)
	for i := range fields {
		fields[i] = fmt.Sprintf(`{"name":"%s%d","type":"int"}`, prefix, i)
	}
	return avroRecord(strings.Join(fields, ","))
}

func TestNullEntriesCountWithAllColumnsOfTheTable(t *testing.T) {
	f := newFixture(t)
	nulls := func(width, count int) *Record {
		list := `{"type":"array","items":["null",` + wideRecord("a", width).Text + `]}`
		f.register("t-value", api.Content{Text: list})
		return f.encode("t-value", "", "[null"+strings.Repeat(",null", count-1)+"]")
	}
	f.expect(nulls(500, maxCells/500), "payload=[null null")
	f.expect(nulls(1, maxCells/500+1), "times their columns")
}

func TestOnlyCommittedColumnsMakeATableFull(t *testing.T) {
	f := newFixture(t)
	wide := func(prefix string) *Record {
		s := f.register("t-value", wideRecord(prefix, maxColumns/2))
		return withID(*s.ID, strings.Repeat("\x02", maxColumns/2))
	}
	a, b := wide("a"), wide("b")
	f.expectError(a, ErrNeedsColumns)
	f.expectError(b, ErrNeedsColumns)
	f.expect(a, "a999=1}")
	f.expect(b, "more than 2000 columns")
}

func TestSwitchingTheModeKeepsAllColumns(t *testing.T) {
	modes := []string{config.TableKeyValue, config.TableSchema}
	for first := range modes {
		f := newFixture(t)
		r, table := f.record("t-value", "value"), newTable(modes[first])
		for i := first; i < first+4; i++ {
			table, _ = ForMode(table, modes[i%2])
			f.Converter = NewConverter(f.schemas, "t", Rules{Mode: modes[i%2]}, table)
			f.expect(r, []string{`value="\x00\x00\x00\x00\x01\x0e"`, "value_value=7}"}[i%2])
			checkSuccessor(t, table, f.schema)
			table = f.schema
		}
		if _, changed := ForMode(table, modes[first]); changed || len(table.Fields) != 8 {
			t.Errorf("the table has %s", layout(table))
		}
	}
}

// eachWorkload runs a function that converts a record, for each mode and binary format.
func eachWorkload(t testing.TB, run func(name string, convert func())) {
	f := newFixture(t)
	order := func(lineFields string) api.Content {
		return avroRecord(`{"name":"id","type":"long"},{"name":"customer","type":"string"},{"name":"lines","type":` +
			`{"type":"array","items":{"type":"record","name":"Line","fields":[` + lineFields + `]}}}`)
	}
	f.register("t-value", order(`{"name":"sku","type":"string"},{"name":"price","type":"double"}`))
	current := f.encode("t-value", "",
		`{"id":1,"customer":"Ada","lines":[{"sku":"a","price":1},{"sku":"b","price":2}]}`)
	f.register("t-value", order(`{"name":"price","type":"int"}`))
	older := f.encode("t-value", "", `{"id":1,"customer":"Ada","lines":[{"price":1},{"price":2}]}`)
	f.register("t-Payment", api.Content{Type: schema.Protobuf, Text: twoMessages})
	for _, w := range []struct {
		name string
		*fixture
		r    *Record
		want string
	}{
		{"key_value", keyValueFixture(t), current, "Ada"},
		{"avro", f, current, `{sku="b" price=2}`},
		{"avro-older", f, older, "lines=[{price=1} {price=2}]"},
		{"protobuf", f, f.encode("t-Payment", "Payment", `{"note":"hi"}`), `note="hi"`},
	} {
		w.r.Headers = f.headers(slices.Repeat([]batch.RecordHeader{{Key: "trace", Value: []byte("1")}}, 2)...)
		w.expect(w.r, w.want)
		ctx := t.Context()
		run(w.name, func() {
			if row, err := w.Convert(ctx, w.r); err != nil || row.Rejected {
				t.Error(w.name, err, row.Rejected)
			}
		})
	}
}

func TestConvertDoesNotAllocate(t *testing.T) {
	eachWorkload(t, func(name string, convert func()) {
		if n := testing.AllocsPerRun(100, convert); n > 0 {
			t.Errorf("%s: %v allocations per record", name, n)
		}
	})
}

func BenchmarkConvert(b *testing.B) {
	eachWorkload(b, func(name string, convert func()) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				convert()
			}
		})
	})
}
