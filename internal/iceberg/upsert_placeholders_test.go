package iceberg

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"ottla/internal/registry/typed"
)

const debeziumPlaceholder = "__debezium_unavailable_value"

// leavesOf lists the parts of a value that are not null.
func leavesOf(v typed.Value) (leaves []string) {
	for _, item := range v.Items {
		leaves = append(leaves, leavesOf(item)...)
	}
	if v.Valid && len(v.Items) == 0 {
		return []string{fmt.Sprintf("%s/%d", v.Bytes, v.Int)}
	}
	return leaves
}

func (w *world) expectUnavailable(want int64) {
	w.Helper()
	if tables, _ := w.service(0).Status("t"); tables[0].Unavailable != want {
		w.Errorf("want %d updates reported: %+v", want, tables)
	}
}

func TestNoFormOfDebeziumsPlaceholderReplacesAValueInPlainJSON(t *testing.T) {
	var numbers []string
	for _, b := range []byte(debeziumPlaceholder) {
		numbers = append(numbers, strconv.Itoa(int(b)))
	}
	text := strconv.Quote(debeziumPlaceholder)
	inBase64 := strconv.Quote(base64.StdEncoding.EncodeToString([]byte(debeziumPlaceholder)))
	hstore := "{" + text + ":" + text + "}"
	const aString = `{"type":"string"}`
	forms := []struct{ schema, value, placeholder string }{
		{aString, `"a"`, text},
		{aString, `"YQ=="`, inBase64},
		{aString, `"61"`, strconv.Quote(hex.EncodeToString([]byte(debeziumPlaceholder)))},
		{aString, `"{}"`, strconv.Quote(hstore)},
		{`{"items":` + aString + `}`, `["a","b"]`, "[" + text + "]"},
		{`{"items":` + aString + `}`, `["YQ=="]`, "[" + inBase64 + "]"},
		{`{"type":"array"}`, `["a"]`, `[ "b68a35a7-17ad-35b3-af2a-ae46edb4545a" ]`},
		{`{"type":"array"}`, `[1]`, "[" + strings.Join(numbers, ", ") + "]"},
		{`{"items":{"type":"integer"}}`, `[1]`, "[" + strings.Join(numbers, ",") + "]"},
		{`{"items":{"type":"number"}}`, `[0.5]`, "[" + strings.Join(numbers, ".0,") + ".0]"},
		{`{"additionalProperties":` + aString + `}`, `{"k":"v"}`, hstore},
		{`{"properties":{"j":` + aString + `,"k":` + aString + `}}`, `{"k":"v"}`, hstore},
	}
	var properties, values, placeholders []string
	for i, f := range forms {
		properties = append(properties, fmt.Sprintf(`"typed%d":%s,"text%d":{}`, i, f.schema, i))
		for _, place := range []string{"typed", "text", "undeclared"} {
			values = append(values, fmt.Sprintf(`"%s%d":%s`, place, i, f.value))
			placeholders = append(placeholders, fmt.Sprintf(`"%s%d": %s`, place, i, f.placeholder))
		}
	}
	inWorld(t, 0, upsertBySchema, func(w *world) {
		w.register(`{"properties":{` + strings.Join(properties, ",") + "}}")
		record := func(members []string) string { return "{" + strings.Join(members, ",") + "}" }
		w.put(0, 0, "untouched", record(values))
		for i := range values {
			w.put(0, 0, fmt.Sprint(i), record(values))
		}
		w.flush()
		for i := range values { // one placeholder for each key, so that each must be noticed
			members := append([]string{}, values...)
			members[i] = placeholders[i]
			w.put(0, 0, fmt.Sprint(i), record(members))
		}
		w.put(0, 0, "all", record(values))
		w.put(0, 0, "all", record(placeholders))
		w.put(0, 0, "all", record(placeholders))
		w.flush()

		_, rows := w.mainRows()
		contents := map[string]string{}
		for _, row := range rows {
			var extra any
			w.check(json.Unmarshal(row["_extra"].Bytes, &extra))
			content := fmt.Sprint(extra)
			for i := range forms {
				content += fmt.Sprint(leavesOf(row[fmt.Sprint("typed", i)]), leavesOf(row[fmt.Sprint("text", i)]))
			}
			contents[string(row["key"].Bytes)] = content
		}
		for key, content := range contents {
			if content != contents["untouched"] {
				t.Errorf("key %s has\n%s, want\n%s", key, content, contents["untouched"])
			}
		}
		if _, _, tables := w.committed(); len(rows) != len(values)+2 || len(tables) > 1 {
			t.Errorf("got %d rows for %d keys, or a side table", len(rows), len(values)+2)
		}
		w.expectUnavailable(0)
	})
}

func TestAnUnchangedValueSurvivesWhenItsFieldMovesToAnotherColumn(t *testing.T) {
	const gap = `"` + debeziumPlaceholder + `"`
	schema := func(properties string) string { return `{"properties":{"id":{},` + properties + `}}` }
	inWorld(t, 0, upsertBySchema, func(w *world) {
		w.register(schema(`"leaves":{"type":"string"},"retyped":{},"day":{"type":"string","format":"date"}`))
		w.put(0, 0, "moves", `{"arrives":"a\n","list":["b",null],"misfit":{"c":1},"leaves":"d","retyped":"e","old":1}`)
		w.put(0, 0, "empty", `{"id":1}`)
		w.put(0, 0, "incomplete", `{"day":"a long text"}`)
		w.flush()
		const aString = `{"type":"string"}`
		w.register(schema(`"arrives":` + aString + `,"list":{"items":` + aString + `},"misfit":` + aString +
			`,"retyped":` + aString))
		w.restartAll()
		w.put(0, 0, "moves", fmt.Sprintf(`{"arrives":%s,"list":[%[1]s],"misfit":%[1]s,"leaves":%[1]s,"retyped":%[1]s,`+
			`"new":2}`, gap))
		w.put(0, 0, "empty", `{"id":1,"leaves":`+gap+`}`)
		w.put(0, 0, "incomplete", `{"day":`+gap+`}`)
		w.put(0, 0, "unknown", `{"other":`+gap+`}`)
		w.flush()
		only := func(value string) map[string]string {
			return map[string]string{"moves": value, "empty": "", "incomplete": "", "unknown": ""}
		}
		w.expectByKey("arrives", only("a\n"))
		w.expectByKey("misfit", only(""))
		w.expectByKey("leaves", only("d"))
		w.expectByKey("retyped", only(`"e"`))
		w.expectByKey("retyped_string", only(""))
		w.expectByKey("_extra", map[string]string{
			"moves": `{"new":2,"misfit":{"c":1}}`, "empty": "",
			"incomplete": `{"day":` + gap + `}`, "unknown": `{"other":` + gap + `}`,
		})
		_, rows := w.mainRows()
		for _, row := range rows {
			if list := row["list"].Items; string(row["key"].Bytes) == "moves" &&
				(len(list) != 2 || string(list[0].Bytes) != "b" || list[1].Valid) {
				t.Errorf("got the list %v", list)
			}
		}
		w.expectUnavailable(2)
	})
}
