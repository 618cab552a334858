package iceberg

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"ottla/controller/record"
	"ottla/internal/base/tableconfig"
	"ottla/protocol/config"
)

func inUpsertTable(t *testing.T, mode string, test func(w *world)) {
	inNewTable(t, 1, record.LevelOfSafeDefaults, []string{config.IcebergMode, mode, tableconfig.Upsert, "true"}, test)
}

// expectSizes compares, by key, the number of a column's parts that are not null, and the column _unconfirmed.
func (w *world) expectSizes(column string, want map[string]string) {
	w.Helper()
	_, rows := w.mainRows()
	got := map[string]string{}
	for _, row := range rows {
		text := fmt.Sprint(len(leavesOf(row[column])))
		for _, name := range row["_unconfirmed"].Items {
			text += " " + string(name.Bytes)
		}
		got[string(row["key"].Bytes)] = text
	}
	if !maps.Equal(got, want) {
		w.Fatalf("got %q\nwant %q", got, want)
	}
}

func vectorOf(dimensions int) string { return "[0.5" + strings.Repeat(",0.25", dimensions-1) + "]" }

const vectorField = `"type":"array","items":{"type":"double"},"name":"io.debezium.data.DoubleVector"`

func rowSchema(field string) string {
	return `"type":"struct","fields":[{"field":"id","type":"int32"},{"field":"n","type":"int32"},` +
		`{"field":"v",` + field + `}]`
}

func TestAnUpdateDoesNotWipeALargeValueThatArrivesAsNull(t *testing.T) {
	const geometryField = `"type":"struct","fields":[{"field":"wkb","type":"bytes"},{"field":"srid","type":"int32"}]`
	geometry := func(bytes int) string { return `{"wkb":"` + strings.Repeat("AAAA", bytes/3) + `","srid":4326}` }
	for _, c := range []struct{ field, small, large, size string }{
		{vectorField, vectorOf(3), vectorOf(768), "768"},
		{geometryField, geometry(21), geometry(9000), "2"},
	} {
		for _, mode := range []string{config.TableSchema, config.TableJSON} {
			inUpsertTable(t, mode, func(w *world) {
				row := func(v string) string { return `{"id":1,"n":2,"v":` + v + `}` }
				send := func(key, connector, op, before, after string) {
					value := fmt.Sprintf(`{"before":%s,"after":%s,"source":{"connector":%q},"op":%q}`,
						before, row(after), connector, op)
					if mode == config.TableSchema {
						value = fmt.Sprintf(`{"schema":{"type":"struct","fields":[{"field":"before",%s},{"field":"after",%[1]s},`+
							`{"field":"source","type":"struct","fields":[{"field":"connector","type":"string"}]},`+
							`{"field":"op","type":"string"}]},"payload":%s}`, rowSchema(c.field), value)
					}
					w.put(0, 1, key, value)
				}
				for _, key := range []string{"kept", "key in before", "full", "full later", "mysql", "set again", "inserted"} {
					send(key, "postgresql", "c", "null", c.large)
				}
				send("small", "postgresql", "c", "null", c.small)
				send("never set", "postgresql", "c", "null", "null")
				w.flush()
				send("same commit", "postgresql", "c", "null", c.large)
				for range 2 {
					for _, key := range []string{"kept", "kept", "same commit", "small", "never set", "unknown", "set again",
						"full later"} {
						send(key, "postgresql", "u", "null", "null")
					}
					w.flush()
				}
				send("key in before", "postgresql", "u", `{"id":1}`, "null")
				send("full", "postgresql", "u", row(c.large), "null")
				send("full later", "postgresql", "u", row("null"), "null")
				send("mysql", "mysql", "u", "null", "null")
				send("set again", "postgresql", "u", "null", c.large)
				send("inserted", "postgresql", "c", "null", "null")
				w.flush()
				w.expectSizes("v", map[string]string{
					"kept": c.size + " v", "same commit": c.size + " v", "key in before": c.size + " v", "set again": c.size,
					"small": "0", "never set": "0", "unknown": "0 v", "full": "0", "full later": "0", "mysql": "0", "inserted": "0",
				})
			})
		}
	}
}

func TestALargeArrayStaysOnlyIfItsElementsCannotHaveAPlaceholder(t *testing.T) {
	const numeric = `"type":"struct","name":"io.debezium.data.VariableScaleDecimal",` +
		`"fields":[{"field":"scale","type":"int32"},{"field":"value","type":"bytes"}]`
	for _, c := range []struct{ items, element, want string }{
		{numeric, `{"scale":2,"value":"BOI="}`, "500 v"},
		{`"type":"string","name":"io.debezium.data.Enum"`, `"red"`, "500 v"},
		{`"type":"int64","name":"io.debezium.time.MicroTime"`, "1", "500 v"},
		{`"type":"string","name":"io.debezium.data.Json"`, `"{}"`, "0 v"}, // hstore[], or a real null of json[]
		{`"type":"int16"`, "1", "0 v"},
		{`"type":"int64"`, "1", "0 v"}, // oid[], or bigint[]
		{`"type":"string"`, `"10.0.0.1"`, "0 v"},
	} {
		inUpsertTable(t, config.TableSchema, func(w *world) {
			send := func(op, v string) {
				w.put(0, 1, "k", fmt.Sprintf(`{"schema":{"type":"struct","fields":[{"field":"after",%s},`+
					`{"field":"source","type":"struct","fields":[{"field":"connector","type":"string"}]},`+
					`{"field":"op","type":"string"}]},`+
					`"payload":{"after":{"id":1,"v":%s},"source":{"connector":"postgresql"},"op":%q}}`,
					rowSchema(`"type":"array","items":{`+c.items+`}`), v, op))
				w.flush()
			}
			send("c", "["+c.element+strings.Repeat(","+c.element, 499)+"]")
			send("u", "null")
			w.expectSizes("v", map[string]string{"k": c.want})
		})
	}
}

func TestAnUnwrappedUpdateDoesNotWipeAVector(t *testing.T) {
	inUpsertTable(t, config.TableSchema, func(w *world) {
		send := func(key, v string) {
			w.put(0, 1, key, `{"schema":{`+rowSchema(vectorField)+`},"payload":{"id":1,"v":`+v+`}}`)
			w.flush()
		}
		send("kept", vectorOf(768))
		send("kept", "null")
		send("new", "null")
		w.expectSizes("v", map[string]string{"kept": "768 v", "new": "0"})
	})
}

func TestAValueThatTheTableNeverHadIsNullAndUnconfirmed(t *testing.T) {
	inUpsertTable(t, config.TableJSON, func(w *world) {
		const gap = `"` + debeziumPlaceholder + `"`
		exact := `{"body":"text","_unconfirmed":1,"list":[1.000000000000000001]}`
		w.put(0, 1, "known", exact)
		w.flush()
		for range 2 {
			w.put(0, 2, "known", `{"body":`+gap+`,"_unconfirmed":1,"list":[`+gap+`]}`)
			w.put(0, 2, "unknown", `{"body":`+gap+`,"other":`+gap+`}`)
			w.flush()
		}
		w.expectObjects(exact, `{}`)
		_, rows := w.mainRows()
		for _, row := range rows {
			want := map[string]string{"known": "[]", "unknown": "[body/0 other/0]"}[string(row["key"].Bytes)]
			if got := fmt.Sprint(leavesOf(row["_unconfirmed_"])); got != want { // a field has taken the name
				t.Errorf("the unconfirmed fields of %s are %s", row["key"].Bytes, got)
			}
		}
	})
}

func TestAnInheritedValueIsUnconfirmedOnceAnEarlierRecordDiffers(t *testing.T) {
	inUpsertTable(t, config.TableJSON, func(w *world) {
		const unchanged = `{"n":3,"body":"` + debeziumPlaceholder + `"}`
		for _, key := range []string{"same", "changed"} {
			w.put(1, 1, key, `{"n":1,"body":"old"}`)
			w.flush()
			w.put(0, 9, key, unchanged)
		}
		w.flush()
		w.put(1, 5, "same", `{"n":2,"body":"old"}`)
		w.put(1, 5, "changed", `{"n":2,"body":"new"}`)
		for range 2 {
			w.flush()
			w.expectObjects(`{"n":3,"body":"old"}`, `{"n":3,"body":"old"}`)
			w.expectSizes("body", map[string]string{"same": "1", "changed": "1 body"})
			w.put(0, 10, "changed", unchanged)
		}
	})
}

func TestAnUpsertRowIsUpdatedAlthoughOneColumnDoesNotFit(t *testing.T) {
	inUpsertTable(t, config.TableSchema, func(w *world) {
		schema := func(amount string) string {
			return `{"properties":{"v":{"type":"string"},"amount":{"type":"` + amount + `"},` +
				`"list":{"items":{"type":"integer"}}}}`
		}
		w.register(schema("number"))
		updates := map[string]string{
			"other type":  `{"v":"new","amount":"many"}`,
			"too long":    `{"list":[1` + strings.Repeat(",1", 300_000) + `],"v":"new"}`,
			"would round": `{"v":"new","amount":9007199254740993}`,
		}
		want := map[string]string{}
		for key := range updates {
			w.put(0, 1, key, `{"v":"old","amount":0.5}`)
			want[key] = "new"
		}
		w.flush()
		w.register(schema("integer"))
		w.restartAll()
		for key, value := range updates {
			w.put(0, 2, key, value)
		}
		w.flush()
		w.expectByKey("v", want)
		w.expectByKey("value", updates)
	})
}

func TestAnUpsertRowIsUpdatedAlthoughItsSchemaForbidsAProperty(t *testing.T) {
	inUpsertTable(t, config.TableSchema, func(w *world) {
		w.register(`{"additionalProperties":false,"properties":{"v":{"type":"string"}}}`)
		updates := map[string]string{
			"registered": `{"other":[1],"v":"new"}`,
			"carried": `{"schema":{"type":"struct","fields":[{"field":"v","type":"string"}]},` +
				`"payload":{"v":"new","other":1}}`,
		}
		for key, value := range updates {
			w.put(0, 1, key, `{"v":"old"}`)
			w.flush()
			w.put(0, 2, key, value)
		}
		w.flush()
		w.expectByKey("v", map[string]string{"registered": "new", "carried": "new"})
		w.expectByKey("value", updates)
	})
}
