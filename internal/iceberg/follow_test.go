package iceberg

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/record"
	"ottla/internal/base/tableconfig"
	"ottla/internal/iceberg/table"
	"ottla/internal/iceberg/tabletest"
	"ottla/internal/registry/typed"
	"ottla/protocol/config"
)

// inNewTable runs a test on a table that is created at a level, with these topic configs.
func inNewTable(t *testing.T, seed uint64, level int16, configs []string, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorldAt(t, seed, level)
		for pair := range slices.Chunk(configs, 2) {
			w.setConfig(pair[0], pair[1])
		}
		w.restartAll()
		w.flush()
		test(w)
	})
}

func followJSON(t *testing.T, seed uint64, upsert bool, test func(w *world)) {
	configs := []string{config.IcebergMode, config.TableJSON, tableconfig.Upsert, strconv.FormatBool(upsert)}
	inNewTable(t, seed, record.LevelOfWidening, configs, test)
}

func (w *world) putAll(values ...string) {
	for _, value := range values {
		w.put(0, 1, "", value)
	}
	w.flush()
}

// normalized returns JSON with exact numbers, and without the properties that are null.
func normalized(v any) any {
	switch v := v.(type) {
	case json.Number:
		exact, _ := new(big.Rat).SetString(string(v))
		if exact.Sign() == 0 && v[0] == '-' {
			return json.Number("-0")
		}
		return json.Number(exact.RatString())
	case []any:
		for i := range v {
			v[i] = normalized(v[i])
		}
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, member any) bool { return member == nil })
		for name := range v {
			v[name] = normalized(v[name])
		}
	}
	return v
}

func parseJSON(text []byte) (v any) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&v); err != nil {
		panic(err)
	}
	return v
}

// toJSON puts a value of a column together again.
func toJSON(t typed.Type, v typed.Value, isText bool) any {
	if !v.Valid {
		return nil
	}
	switch t.Kind {
	case typed.Boolean:
		return v.Int == 1
	case typed.Long:
		return json.Number(fmt.Sprint(v.Int))
	case typed.Double:
		return json.Number(strconv.FormatFloat(v.Float(), 'f', -1, 64))
	case typed.Decimal:
		return json.Number(typed.AppendDigits(nil, v.Bytes))
	case typed.Date:
		return time.Unix(v.Int*24*60*60, 0).UTC().Format(time.DateOnly)
	case typed.TimestampTZ:
		return time.UnixMicro(v.Int).UTC().Format(time.RFC3339Nano)
	case typed.List:
		items := []any{}
		for _, item := range v.Items {
			items = append(items, toJSON(t.Fields[0].Type, item, isText))
		}
		return items
	case typed.Map:
		object := map[string]any{}
		for entry := range slices.Chunk(v.Items, 2) {
			object[string(entry[0].Bytes)] = toJSON(t.Fields[1].Type, entry[1], isText)
		}
		return object
	case typed.Struct:
		object, extra := map[string]any{}, map[string]any{}
		for i, f := range t.Fields {
			if len(f.Identities) == 0 || !v.Items[i].Valid {
				continue
			}
			member := toJSON(f.Type, v.Items[i], f.Identities[0] == "unit:json")
			if name, ok := strings.CutPrefix(f.Identities[len(f.Identities)-1], "name:"); ok {
				object[name] = member
			} else {
				extra = member.(map[string]any)
			}
		}
		maps.Copy(object, extra)
		return object
	}
	if isText {
		return parseJSON(v.Bytes)
	}
	return string(v.Bytes)
}

// objects returns the rows as a reader of the current schema sees them.
func (w *world) objects() (schema typed.Type, objects []any) {
	ctx, _, _ := w.committed()
	main, rows := w.mainRows()
	isLive := map[[2]int64]bool{}
	for _, row := range rows {
		isLive[[2]int64{row["partition"].Int, row["offset"].Int}] = true
	}
	schema, _ = main.Schema()
	w.check(main.EachFile(ctx, func(f table.Listed) {
		if f.DeletesFrom != "" {
			return
		}
		w.check(w.store.ReadRows(ctx, f.File, schema, func(_ int, row []typed.Value) error {
			if isLive[[2]int64{row[0].Int, row[1].Int}] {
				objects = append(objects, normalized(toJSON(schema, typed.OfItems(row), false)))
			}
			return nil
		}))
	}))
	return schema, objects
}

func (w *world) expectObjects(want ...string) {
	w.Helper()
	_, got := w.objects()
	for _, text := range want {
		object := normalized(parseJSON([]byte(text)))
		at := slices.IndexFunc(got, func(o any) bool { return reflect.DeepEqual(o, object) })
		if at < 0 {
			w.Fatalf("no row is %s\nthe others: %.2000s", text, fmt.Sprint(got))
		}
		got = slices.Delete(got, at, at+1)
	}
	if len(got) > 0 {
		w.Fatalf("%d rows are surplus: %v", len(got), got[0])
	}
}

func outline(fields []typed.Field) string {
	var all []string
	for _, f := range fields {
		text := f.Name + ":" + f.Type.Kind.String()
		if f.Type.Kind.Nested() {
			text = f.Name + "(" + outline(f.Type.Fields) + ")"
		}
		if f.Name != "_extra" {
			all = append(all, text)
		}
	}
	return strings.Join(all, " ")
}

func (w *world) columns() string {
	schema, _ := w.objects()
	return outline(slices.DeleteFunc(slices.Clone(schema.Fields), func(f typed.Field) bool {
		return len(f.Identities) == 0
	}))
}

func (w *world) expectColumns(want string) {
	w.Helper()
	if got := w.columns(); got != want {
		w.Fatalf("the columns are\n%s, want\n%s", got, want)
	}
}

func (w *world) notes() string {
	return strings.Join(w.describe().ColumnNotes, " ")
}

func TestATableHasEveryValueOfDriftingJSONUnderRandomFaults(t *testing.T) {
	const rounds = 40
	for seed := range uint64(4) {
		upsert := seed%2 == 1
		followJSON(t, seed, upsert, func(w *world) {
			rng, want, n := rand.New(rand.NewPCG(seed, 1)), map[string]string{}, 0
			w.setFaults(10)
			for round := range rounds {
				for range rng.IntN(20) {
					n++
					key := fmt.Sprint(n)
					if upsert {
						key = fmt.Sprint(rng.IntN(150))
					}
					want[key] = tabletest.Drifting(rng, n, float64(round)/rounds)
					w.put(rng.IntN(worldSize), int64(n), key, want[key])
				}
				if rng.IntN(6) == 0 {
					w.restart(rng.IntN(worldSize))
				}
				time.Sleep(time.Duration(rng.IntN(3e9)))
			}
			w.setFaults(0)
			time.Sleep(time.Minute)
			w.flush()
			w.expectObjects(slices.Collect(maps.Values(want))...)
			columns := w.columns()
			for _, column := range []string{
				"amount:double", "id:long", "serial:decimal", "day:string", "at:timestamptz", "note:string", "flag:boolean",
				"tags(element:double)", "scores(key:string value:double)", "age:double", "home(city:string)", "price:double",
			} {
				if !strings.Contains(columns, column) || strings.Contains(columns, "order") {
					w.Errorf("seed %d: no column %s, or one for a key that is data: %s", seed, column, columns)
				}
			}
		})
	}
}

func TestAFieldGetsItsTypeFromItsFirstValues(t *testing.T) {
	followJSON(t, 1, false, func(w *world) {
		values := []string{`{"a":null,"b":[],"c":{"d":null}}`}
		w.putAll(values...)
		w.expectColumns("")
		values = append(values, `{"a":"x","b":[1,"y"],"c":{"d":1.0}}`, `{"a":1,"e":18446744073709551615}`, `{"a":2,"e":"1"}`)
		w.putAll(values[1:]...)
		w.expectColumns("a:long b(element:string) c(d:double) e:decimal")
		w.expectObjects(values...)
	})
}

func TestAFollowedTableRejectsOnlyWhatIsNoJSONObject(t *testing.T) {
	followJSON(t, 1, false, func(w *world) {
		w.putAll("[1]", "text", `{"a":1} x`, `{"a":`, "{\"a\":\"\xff\"}", "\ufeff{\"a\":1}\r\n")
		w.expectObjects(`{"a":1}`)
		w.retry(5)
	})
}

func TestAFollowedTableHasALimitedNumberOfColumns(t *testing.T) {
	followJSON(t, 1, false, func(w *world) {
		w.putAll(`{"nested":{"first":1}}`)
		values := []string{`{"nested":{"first":1}}`}
		for n := range 700 {
			values = append(values, fmt.Sprintf(`{"top%d":1,"nested":{"inner%[1]d":2}}`, n))
		}
		w.putAll(values[1:]...)
		if columns := w.columns(); strings.Count(columns, "top") != 499 || strings.Count(columns, "inner") != 127 {
			w.Errorf("the columns are %s", columns)
		}
		if !strings.Contains(w.notes(), "its limit of columns") {
			w.Errorf("the notes are %q", w.notes())
		}
		w.expectObjects(values...)
	})
}

func TestALargeFieldLeavesColumnsForTheOthers(t *testing.T) {
	followJSON(t, 1, false, func(w *world) {
		var parts []string
		for n := range 100 {
			parts = append(parts, fmt.Sprintf(`"part%d":{"a":1,"b":1,"c":1,"d":1,"e":1,"f":1,"g":1,"h":1,"i":1,"j":1}`, n))
		}
		value := `{"detail":{` + strings.Join(parts, ",") + `},"amount":5}`
		w.putAll(value)
		if columns := w.columns(); !strings.HasSuffix(columns, " amount:long") {
			w.Errorf("the columns are %s", columns)
		}
		w.expectObjects(value)
	})
}

func TestAFollowedTableGuessesNoZoneAndKeepsTheNameOfExtra(t *testing.T) {
	followJSON(t, 1, false, func(w *world) {
		values := []string{
			`{"_extra":3,"local":"2024-01-01 10:00:00","at":"2024-01-01T10:00:00Z","large":"__debezium_unavailable_value"}`,
			`{"at":"2024-01-01T10:00:00"}`,
		}
		w.putAll(values[0])
		w.putAll(values[1])
		w.expectColumns("local:string at:timestamptz")
		w.expectObjects(values...)
	})
}

func TestAColumnIsNotWidenedIfThatWouldRoundOrRepartition(t *testing.T) {
	followJSON(t, 1, false, func(w *world) {
		w.setConfig(tableconfig.PartitionBy, "shop")
		w.restartAll()
		values := []string{`{"id":9007199254740993,"shop":1,"sum":1}`, `{"id":0.5,"shop":0.5,"sum":0.5}`}
		w.putAll(values[0])
		w.putAll(values[1])
		w.expectColumns("id:long shop:long sum:double")
		w.expectObjects(values...)
		for _, note := range []string{"a whole number is beyond 2^53", "files are partitioned by it", "_extra: 2 so far"} {
			if !strings.Contains(w.notes(), note) {
				w.Errorf("the notes lack %q: %s", note, w.notes())
			}
		}
		tables, _ := w.service(0).Status("t")
		notes := strings.Join(tables[0].ColumnNotes, " ")
		if strings.Contains(notes, "shop") || !strings.Contains(notes, "could not be widened") {
			w.Errorf("without Read, the notes are %q", notes)
		}
	})
}

const wholeAmounts = `{"type":"object","properties":{"amount":{"type":"integer"}}}`

func TestAJSONSchemaWidensTheColumnOfANewTable(t *testing.T) {
	inNewTable(t, 1, record.LevelOfWidening, []string{config.IcebergMode, config.TableSchema}, func(w *world) {
		w.register(wholeAmounts)
		w.putAll(`{"amount":10}`, `{"amount":9.5}`)
		w.register(strings.Replace(wholeAmounts, "integer", "number", 1))
		w.retry(0)
		w.register(wholeAmounts)
		w.putAll(`{"amount":100}`)
		w.expectColumns("amount:double")
		w.expectObjects(`{"amount":10}`, `{"amount":9.5}`, `{"amount":100}`)
	})
}

func TestAnEarlierTableKeepsItsColumnsUntilItFollowsJSON(t *testing.T) {
	inNewTable(t, 1, record.LevelOfCustody, []string{config.IcebergMode, config.TableSchema}, func(w *world) {
		w.register(wholeAmounts)
		w.putAll(`{"amount":10}`)
		w.setLevel(record.LevelOfWidening)
		w.restartAll()
		w.register(strings.Replace(wholeAmounts, "integer", "number", 1))
		w.putAll(`{"amount":9.5}`)
		w.expectColumns("amount:long amount_double:double")

		w.setMode(config.TableJSON)
		w.restartAll()
		w.putAll(`{"amount":0.25}`)
		_, rows := w.mainRows()
		sum := 0.0
		for _, row := range rows {
			amount := row["amount"]
			sum += amount.Float()
		}
		if sum != 19.75 {
			w.Errorf("the sum of the column amount is %v", sum)
		}
	})
}

func TestAFollowedUpsertTableTakesDebeziumsEvents(t *testing.T) {
	followJSON(t, 1, true, func(w *world) {
		for i, keyAndValue := range [][2]string{
			{"1", `{"before":null,"after":{"v":1},"source":{},"op":"r"}`},
			{"2", `{"after":{"v":2},"source":{},"op":"c"}`},
			{"2", `{"before":{"v":2},"after":null,"op":"d"}`},
			{"3", `{"after":"{\"v\": 3.5}","source":{"connector":"mongodb"},"op":"u"}`},
			{"4", `{"v":4,"op":"d","before":{"v":1},"source":{}}`},
			{"6", `{"v":6,"op":"d","source":"connector"}`},
			{"7", `{"v":7}`},
			{"7", `{"op":"d","source":{"connector":"mongodb"},"filter":"x"}`},
			{"5", `{"v":5}`},
			{"5", `{"v":5,"__deleted":"true"}`},
			{"1", `{"after":null,"source":{},"op":"t"}`},
		} {
			w.put(0, int64(i), keyAndValue[0], keyAndValue[1])
		}
		w.flush()
		w.expectObjects(`{"v":1}`, `{"v":3.5}`, `{"v":4,"op":"d","before":{"v":1},"source":{}}`,
			`{"v":6,"op":"d","source":"connector"}`)
		w.retry(1)
	})
}

func TestAFollowedUpsertTableKeepsUnchangedLargeValuesOrCountsThem(t *testing.T) {
	followJSON(t, 1, true, func(w *world) {
		const gap = `"__debezium_unavailable_value"`
		w.put(0, 1, "renamed", `{"v":3,"body":"text"}`)
		w.put(0, 1, "kept", `{"v":1,"body":"text","misfit":1}`)
		w.flush()
		w.put(0, 3, "kept", `{"v":2,"body":"text","misfit":"large"}`)
		w.flush()
		w.put(0, 4, "kept", `{"v":2.5,"body":`+gap+`,"misfit":`+gap+`}`)
		w.put(0, 5, "never seen", `{"v":2,"body":`+gap+`}`)
		w.put(0, 6, "renamed", `{"v":3,"content":`+gap+`}`)
		w.flush()
		w.expectObjects(`{"v":2.5,"body":"text","misfit":"large"}`, `{"v":2,"body":`+gap+`}`, `{"v":3,"content":`+gap+`}`)
		if tables, _ := w.service(0).Status("t"); tables[0].Unavailable != 2 {
			w.Errorf("%d values count as unavailable", tables[0].Unavailable)
		}
	})
}
