package main

import (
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
