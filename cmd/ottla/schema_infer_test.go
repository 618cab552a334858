package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestInferReadsBothEndsAndSaysHowToGoOn(t *testing.T) {
	s := transcript{t, startBroker(t)}
	s.fails("", "schema infer t", "cannot read topic t")
	s.prints("", "topic create t -p 1", "")
	s.fails("", "schema infer t", "no committed records")
	s.prints("text\n\x00\x00\x00\x00\x01a\n"+`{"schema":{"type":"struct"},"payload":{}}`, "produce t", "")
	s.fails("", "schema infer t", "1 not JSON", "1 with a schema id", "1 with a Kafka Connect schema")
	s.prints("[\n  1\n]\n", "produce indented", "")
	s.fails("", "schema infer indented", "jq -c")
	s.prints(`{"schema":null,"payload":{"a":1}}`, "produce wrapped", "")
	s.prints("", "schema infer wrapped", `"properties": { "a": { "type": "integer" } } }$`)
	s.prints(strings.Repeat(`{"a":1}`+"\n", 12_000), "produce t", "")
	s.prints("", "schema infer t --register", "used 9997 of 10000")
	s.prints("", "schema infer t --register", "version 1 of subject t-value")
	s.prints(`{"b":1}`, "produce t -k 7", "")
	const advice = "schema config t-value --compatibility forward"
	s.fails("", "schema infer t --register", advice)
	s.prints("", advice, "")
	s.prints("", "schema infer t --register", "version 2 of subject t-value")
	s.prints("", "schema infer t --key --register", "version 1 of subject t-key")
}

func TestInferReadsOnlyCommittedRecords(t *testing.T) {
	s := transcript{t, startBroker(t)}
	s.prints("", "topic create t -p 1", "")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.address), kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
	must(err)
	defer cl.Close()
	for _, fate := range []string{"committed", "aborted", "open"} {
		must(cl.BeginTransaction())
		must(cl.ProduceSync(t.Context(), kgo.StringRecord(`{"`+fate+`":1}`)).FirstErr())
		if fate != "open" {
			must(cl.EndTransaction(t.Context(), fate == "committed"))
		}
	}
	s.prints("", "schema infer t", `"properties": { "committed": { "type": "integer" } }`)
}

func TestTheConsoleInfersAsItsUser(t *testing.T) {
	for readOnly, offer := range map[string]string{"false": "Register</button>", "true": "infer t --register"} {
		b, n := startSecuredNode(t, map[string]string{"ottla.console.read.only": readOnly}, "127.0.0.1:0")
		b.admin("topic create t -p 1")
		u := newQueueUser(b, "clerk", "read,write,describe-configs topic/t")
		u.sees(n, "topic/table?name=t", "", 200, "Propose a schema")
		u.sees(n, "topic/table/infer?name=t", "", 409, "no committed records")
		if _, err := run(t.Context(), strings.NewReader(`{"a":1}`), u.as(u.name, u.password, "produce t")...); err != nil {
			t.Fatal(err)
		}
		u.sees(n, "topic/table/infer?name=t", "", 200, offer)
		newQueueUser(b, "guest", "describe topic/t").sees(n, "topic/table/infer?name=t", "", 403, "Cannot read")
	}
}

func TestInferAddsToTheRegisteredSchemaAndItsAdviceWorks(t *testing.T) {
	s := transcript{t, startBroker(t)}
	s.prints(`{"amount":1,"gone":"x","later":null}`, "produce t", "")
	s.prints("", "schema infer t --register", "/later gets no type yet")
	s.prints("", "topic trim t --all", "")
	s.prints(`{"amount":9.5,"gone":null}`, "produce t", "")
	s.prints("", "schema infer t --register", "version 2 of") // wider types pass the default level
	s.prints("", "topic trim t --all", "")
	s.prints(`{"amount":null,"gone":7,"later":true}`+"\n"+`{"amount":2}`, "produce t", "")
	const advice = "schema config t-value --compatibility none"
	s.fails("", "schema infer t --register", advice)
	s.prints("", advice, "")
	s.prints("", "schema infer t --register", "/gone keeps its registered type")
	s.prints("", "schema get t-value", `"amount": { "type": [ "number", "null" ] }, `+
		`"gone": { "type": [ "string", "null" ] }, "later": { "type": "boolean" }`)

	s.prints(`{"a":1}`, "produce avro", "")
	s.prints("", "schema register avro-value "+inputFile(t, `"long"`)+" --type avro", "")
	s.prints("", "schema config avro-value --compatibility none", "")
	s.prints("", "schema infer avro", "ignores subject avro-value")
	s.fails("", "schema infer avro --register", "has the format AVRO")
}

func TestInferNamesWhyMostLinesAreNotJSON(t *testing.T) {
	s := transcript{t, startBroker(t)}
	const lines = `{"a":1}` + "\n" + `{"a":2}` + "\n" + `{"a":3}` + "\n"
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	if _, err := w.Write([]byte(strings.Repeat(lines, 50))); err != nil || w.Close() != nil {
		t.Fatal("cannot compress")
	}
	wide := strings.Join(strings.Split(lines, ""), "\x00") + "\x00"
	for i, c := range []struct{ file, cause string }{
		{"[\n" + `{"a":1},` + "\n" + `{"a":2}` + "\n]\n", "one array"},
		{"[\n  {\n    \"a\": 1\n  },\n  {\n    \"a\": 2\n  }\n]\n", "one array"},
		{`[{"a":1},{"a":2}]`, "one array"},
		{"{\n  \"a\": [\n    1,\n    2\n  ],\n  \"b\": [\n    {}\n  ]\n}\n", "pretty-printed"},
		{"\xff\xfe" + wide, "UTF-16"},
		{"\x00" + wide, "UTF-16"},
		{zipped.String(), "gzip"},
		{"id;name\r\n1;a\r\n" + `{"a":1}`, "CSV"},
		{"{'a': 1}\n", "single quotes"},
		{"[INFO] started\n", "plain text"},
	} {
		topic := fmt.Sprint("t", i)
		s.prints(c.file, "produce --raw "+topic, "")
		s.fails("", "schema infer "+topic, c.cause)
	}
	s.prints("\ufeff"+strings.ReplaceAll(lines, "\n", "\r\n"), "produce --raw windows", "")
	s.prints("", "schema infer windows", "used 3 of 3")
}
