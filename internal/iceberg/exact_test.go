package iceberg

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"ottla/controller/record"
	"ottla/protocol/config"
)

// awkwardJSON makes the values that a column is most likely to change. Times are in Go's spelling.
type awkwardJSON struct {
	*rand.Rand
	wide     bool     // whole numbers and dates are mixed with what widens their columns
	mixed    bool     // fields have values of other types, and names are repeated
	shadowed []string // the values that a repeated name has replaced
}

func (g *awkwardJSON) pick(texts ...string) string { return texts[g.IntN(len(texts))] }

func (g *awkwardJSON) digits(most int) string {
	text := strconv.Itoa(1 + g.IntN(9))
	for range g.IntN(most) {
		text += strconv.Itoa(g.IntN(10))
	}
	return text
}

func (g *awkwardJSON) number() string {
	sign := g.pick("", "-")
	return g.pick(
		sign+g.digits(45), sign+g.digits(20)+"."+g.digits(25), sign+g.digits(3)+"."+g.digits(3)+"0",
		sign+g.digits(18)+g.pick("e", "E+", "e-")+strconv.Itoa(g.IntN(400)), sign+g.pick("0", "0.0", "0e5"),
		strconv.FormatFloat(g.NormFloat64(), 'g', -1, 64), fmt.Sprintf("%.17g", g.Float64()),
		fmt.Sprint(1<<53+g.Int64N(5)-2), fmt.Sprintf("%.0f", math.Ldexp(1, 53+g.IntN(40))),
		g.pick("3e-324", "5e-324", "1.23456e-320", "1.7976931348623158e308", "9223372036854776000", "1e2", "0.1"),
	)
}

func (g *awkwardJSON) whole(wider func() string) string {
	if g.wide && g.IntN(3) == 0 {
		return wider()
	}
	return g.pick(g.digits(15), "-"+g.digits(3), "-0")
}

func (g *awkwardJSON) time() string {
	unit := []int64{1, 1e3, 1e6, 1e9}[g.IntN(4)]
	zone := time.FixedZone("", []int{0, 0, 7200, -34200}[g.IntN(4)])
	text := time.Unix(g.Int64N(4e9)-1e9, g.Int64N(1e9)/unit*unit).In(zone).Format(time.RFC3339Nano)
	return strconv.Quote(g.pick(text, text, text, "2026-03-01T23:30:00.1234560001Z"))
}

func (g *awkwardJSON) text() string {
	return g.pick(`""`, `"caf\u00e9 é"`, `"\"\\\/\b\n\u0000"`, `"\ud83d\ude00"`, `"half \ud83d"`, `"2026-02-30"`)
}

func (g *awkwardJSON) any() string {
	return g.pick(g.number(), g.time(), g.text(), "null", "true", "[]", "{}", `[null,{"a":[1,"b"]}]`)
}

func (g *awkwardJSON) object(namesAndValues ...string) string {
	var members []string
	for i := 0; i < len(namesAndValues); i += 2 {
		name, value := namesAndValues[i], namesAndValues[i+1]
		if g.mixed && g.IntN(30) == 0 {
			g.shadowed = append(g.shadowed, g.pick(fmt.Sprint(g.Int32()), fmt.Sprintf(`"s%d"`, g.Int32())))
			members = append(members, `"`+name+`":`+g.shadowed[len(g.shadowed)-1])
		}
		if isScalar := !strings.ContainsAny(value[:1], "[{"); isScalar && g.mixed && g.IntN(10) == 0 {
			value = g.any()
		}
		members = append(members, `"`+name+`": `+value)
	}
	return "{" + strings.Join(members, ",") + "}"
}

func (g *awkwardJSON) record() string {
	day := `"2026-02-28"`
	if g.wide {
		day = g.pick(day, g.time(), g.text())
	}
	return g.object(
		"number", g.number(), "at", g.time(), "text", g.text(), "any", g.any(), `esc\u0061ped`, g.number(), "day", day,
		"amount", g.whole(g.number), "serial", g.whole(func() string { return g.digits(38) }), "1 is data", g.any(),
		"numbers", "["+g.whole(g.number)+",null,"+g.whole(g.number)+"]", "times", "[["+g.time()+"]]",
		"scores", g.object("1", g.whole(g.number), "2", g.whole(g.number)),
		"user", g.object("age", g.whole(g.number), "visits", "["+g.object("at", g.time(), "cost", g.number())+"]"),
	)
}

func TestEachJSONValueCanBeReadBackExactlyFromItsRow(t *testing.T) {
	for seed := range uint64(6) {
		followJSON(t, seed, seed%2 == 1, func(w *world) {
			g, shadowed := &awkwardJSON{Rand: rand.New(rand.NewPCG(seed, 2))}, map[string][]string{}
			var values []string
			for round := range 4 {
				for range 60 {
					g.mixed, g.wide, g.shadowed = round >= 1, round >= 2, nil
					key, value := fmt.Sprint(len(values)), g.record()
					values, shadowed[key] = append(values, value), g.shadowed
					w.put(0, 1, key, value)
				}
				w.flush()
			}
			w.expectObjects(values...)
			_, rows := w.mainRows()
			for _, row := range rows {
				var text string
				for _, v := range row {
					text += fmt.Sprint(leavesOf(v))
				}
				for _, value := range shadowed[string(row["key"].Bytes)] {
					if !strings.Contains(text, value) {
						t.Fatalf("seed %d: the row lacks the repeated name's %s: %s", seed, value, text)
					}
				}
			}
			if columns := w.columns(); !strings.Contains(columns, "at:timestamptz") || strings.Contains(columns, "day:date") {
				t.Errorf("seed %d: the columns are %s", seed, columns)
			}
		})
	}
}

func TestAColumnKeepsTheNearestValueAndExtraOnlyWhatItLacks(t *testing.T) {
	followJSON(t, 1, false, func(w *world) {
		w.put(0, 1, "exact", `{"x":0.30000000000000004,"at":"2026-03-01T23:30:00.120000000+00:00"}`)
		w.put(0, 1, "nearest", `{"x":1.000000000000000001,"at":"2026-03-01T23:30:00.123456789Z"}`)
		w.flush()
		w.expectByKey("_extra", map[string]string{
			"exact": "", "nearest": `{"x":1.000000000000000001,"at":"2026-03-01T23:30:00.123456789Z"}`,
		})
		_, rows := w.mainRows()
		for _, row := range rows {
			if !row["x"].Valid || !row["at"].Valid {
				t.Errorf("a column is null in %v", row)
			}
		}
	})
}

func TestARowWithASchemaKeepsTheBytesOfAnInexactValue(t *testing.T) {
	carried := func(fieldType, value string) string {
		return `{"schema":{"type":"struct","fields":[{"field":"c",` + fieldType + `}]},"payload":{"c":` + value + `}}`
	}
	const nanos = `"type":"int64","name":"io.debezium.time.NanoTimestamp"`
	const zoned = `"type":"string","name":"io.debezium.time.ZonedTimestamp"`
	inNewTable(t, 1, record.LevelOfWidening, []string{config.IcebergMode, config.TableSchema}, func(w *world) {
		w.register(`{"properties":{"x":{"type":"number"},"at":{"type":"string","format":"date-time"},` +
			`"m":{"additionalProperties":{"type":"integer"}}}}`)
		want := map[string]string{}
		for value, isKept := range map[string]bool{
			`{"x":0.1,"at":"2026-03-01T23:30:00.123456Z","m":{"a":1}}`: false,
			`{"x":12345678901234567.89}`:                               true,
			`{"x":1,"x":2}`:                                            true,
			`{"x":"a","x":2}`:                                          true,
			`{"m":{"a":1,"a":2}}`:                                      true,
			`{"at":"2026-03-01T23:30:00.1234567Z"}`:                    true,
			`{"at":"2026-03-01T23:30:00+02:00"}`:                       true,
			`{"at":"2026-03-01T23:30:00"}`:                             true,
			carried(nanos, "1000"):                                     false,
			carried(nanos, "1001"):                                     true,
			carried(zoned, `"2026-03-01T23:30:00Z"`):                   false,
			carried(zoned, `"2026-03-01T23:30:00-01:00"`):              true,
			carried(`"type":"double"`, "0.10000000000000001"):          false,
		} {
			key := fmt.Sprint(len(want))
			want[key] = ""
			if isKept {
				want[key] = value
			}
			w.put(0, 1, key, value)
		}
		w.flush()
		w.expectByKey("value", want)
	})
}

// A stream keeps the field ids of its start, and reads the files that each later snapshot has appended.
func TestAWideningLeavesNoSnapshotFromWhichAStreamWouldReadNulls(t *testing.T) {
	followJSON(t, 1, false, func(w *world) {
		values := []string{`{"other":1}`, `{"amount":10}`, `{"amount":9.5}`}
		w.putAll(values[0])
		w.putAll(values[1])
		ctx, _, before := w.committed()
		w.putAll(values[2])
		_, _, after := w.committed()
		snapshots := after[0].Metadata().Snapshots
		first := snapshots[0]
		if first.SequenceNumber <= before[0].Metadata().LastSequenceNumber || first.ParentSnapshotID != 0 {
			t.Errorf("a stream can go on from before the widening: %+v", snapshots)
		}
		if first.Summary.Operation != "append" || first.Summary.AddedRows != 2 {
			t.Errorf("a new stream does not get the earlier rows: %+v", first)
		}

		c := w.service(0).committersOf("t")[0]
		w.check(c.sweep(ctx, c.loaded.Load(), false))
		w.check(before[0].Check(ctx)) // a query may still be running

		for range 30 { // which is enough for merges
			values = append(values, `{"amount":1}`)
			w.putAll(`{"amount":1}`)
		}
		w.settle()
		w.expectObjects(values...)
		w.expectNoGarbage()
	})
}
