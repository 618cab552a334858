package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestATableShowsItsColumnsAndWhyRecordsAreRejected(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.prints(t, "table list", "no topic that you may read has a table")
	b.failsWith(t, "table describe t", "there is no such table")
	b.ottla(t, `{"type": "object", "properties": {"n": {"type": "integer"}, "to": {"type": "object",
		"properties": {"tags": {"type": "array", "items": {"type": "string"}}}}}}`,
		"schema", "register", "t-value", "-", "--type", "json")
	b.prints(t, "topic create t --iceberg=schema")
	b.prints(t, "table rejected t", "no record is rejected")
	b.ottla(t, `{"n": 1}`+"\n"+`{"n": x}`+"\n"+`{"n":   y}`+"\n"+`{"n": "`+strings.Repeat("z", 300)+`"}`+"\n",
		"produce", "t")
	b.prints(t, "storage flush t")
	b.prints(t, "table list -o json", `"rows": 1`, `"rejected": 3`, `"lag_records": 0`)
	b.prints(t, "table describe t", "to.tags.element", "2 records rejected", `value:  {"n": x}`, "... (309 bytes)")
	b.prints(t, "table describe t -o json", `"name": "element"`, `"count": 2`, `"state": "ok"`)
	b.prints(t, "table rejected t -o json", `"total": 3`, `"read": 3`, `"value": "{\"n\": x}"`)
	b.prints(t, "table retry t -o json", `"rejected": 3`)

	files, err := filepath.Glob(b.data + "/ottla.objects/tables/*-errors/data/*.parquet")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	b.ottla(t, "bad\n", "produce", "t")
	b.prints(t, "storage flush t")
	for _, file := range files {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	if out := b.failsWith(t, "table rejected t", "cannot read the side table"); !strings.Contains(out, "only 1 of the 4") {
		t.Errorf("the part that was read is missing:\n%s", out)
	}
}

func TestADropSaysWhatIsLost(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.prints(t, "topic create t --iceberg")
	b.ottla(t, strings.Repeat("a\n", 90), "produce", "t")
	b.prints(t, "topic trim t --all")
	b.ottla(t, strings.Repeat("a\n", 10), "produce", "t")
	b.prints(t, "storage flush t")
	for name, refusal := range map[string]string{"t": "still writes to it", "absent": "no such table"} {
		if out := b.failsWith(t, "table drop "+name, refusal); strings.Contains(out, "gone for good") {
			t.Errorf("the refused drop of %s warns of a loss:\n%s", name, out)
		}
	}
	b.prints(t, "topic alter t --set ottla.iceberg.mode=disabled")
	if out := b.failsWith(t, "table drop t", "add --yes"); !strings.Contains(out, "at least 90 of these 100") {
		t.Errorf("the drop does not warn:\n%s", out)
	}
	b.prints(t, "topic delete t")
	b.prints(t, "table drop t --yes -o json", "it can rebuild none of the rows", "topic restore t", `"dropped": true`)
}

func TestADropWarnsThatAKeyInTwoPartitionsComesBack(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.prints(t, "topic create t -p 2 --iceberg -c ottla.iceberg.upsert=true")
	b.ottla(t, "k:v\n", "produce", "t", "-K", ":", "--partition", "0")
	b.prints(t, "storage flush t")
	b.ottla(t, "k:\n", "produce", "t", "-K", ":", "-Z", "--partition", "1")
	b.prints(t, "storage flush t -o json", `"rows": 0`)
	b.prints(t, "topic trim t --all --partition 1")
	b.prints(t, "topic alter t --set ottla.iceberg.mode=disabled")
	b.prints(t, "table drop t --yes", "deleted or outdated rows back")
	b.prints(t, "topic alter t --set ottla.iceberg.mode=key_value")
	b.prints(t, "storage flush t -o json", `"rows": 1`)
}

func TestLookingAtATableNeedsReadOnItsTopic(t *testing.T) {
	t.Parallel()
	b, n := startSecuredNode(t, nil, "127.0.0.1:0")
	b.admin("topic create payroll --iceberg=schema")
	b.admin("topic create other --iceberg")
	writer := newQueueUser(b, "writer", "write topic/payroll")
	if _, err := run(t.Context(), strings.NewReader("salary\n"),
		b.as(writer.name, writer.password, "produce payroll")...); err != nil {
		t.Fatal(err)
	}
	b.admin("storage flush")
	reader := newQueueUser(b, "reader", "read topic/payroll")
	monitor := newQueueUser(b, "monitor", "describe cluster", "describe,describe-configs topic/payroll")
	for _, u := range []queueUser{writer, monitor} {
		u.isDenied("table describe payroll")
		u.isDenied("table rejected payroll")
		u.isDenied("table rejected absent")
	}
	writer.says("table list", "no topic that you may read")
	for _, u := range []queueUser{reader, monitor} {
		if list := u.must(u.as(u.name, u.password, "table list")...); !strings.Contains(list, "payroll") ||
			strings.Contains(list, "other") {
			t.Errorf("%s sees:\n%s", u.name, list)
		}
	}
	reader.says("table describe payroll", "salary")
	reader.isDenied("table drop payroll --yes")
	reader.sees(n, "topic/table?name=payroll", "", 200, "salary")
	page := monitor.sees(n, "topic/table?name=payroll", "", 200, "you need the permission Read")
	if strings.Contains(page, "salary") || strings.Contains(page, "schema_id") {
		t.Errorf("the console shows the table's content:\n%s", page)
	}

	b.admin("topic delete payroll")
	reader.fails("no such table", reader.as(reader.name, reader.password, "table rejected payroll")...)
	reader.says("table list", "no topic that you may read")
	monitor.allow("read topic/payroll")
	monitor.isDenied("table rejected payroll")
	reader.allow("alter cluster")
	reader.says("table rejected payroll", "salary")
}

func TestInferSaysThatATableInTheModeJSONIgnoresTheSchema(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.prints(t, "topic create t --iceberg=json")
	b.ottla(t, `{"n": 1}`+"\n", "produce", "t")
	b.prints(t, "schema infer t --register", "takes its columns from the records")
}
