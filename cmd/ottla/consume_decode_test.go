package main

import "testing"

func TestDecodeTellsTypesWithTheSameFieldsApart(t *testing.T) {
	s := transcript{t, startBroker(t)}
	const rest = `"type":"record","fields":[{"name":"n","type":"int"}]}`
	s.prints(`[{"name":"A",`+rest+`,{"name":"B",`+rest+`]`, "schema register avro -", "")
	s.prints(`syntax="proto3"; message C { int32 n = 1; } message D { int32 n = 1; }`, "schema register proto -", "")
	s.prints(`{"A":{"n":1}}`+"\n"+`{"B":{"n":1}}`, "produce t -p 0 --schema avro", "")
	s.prints(`{"n":1}`, "produce t -p 0 --schema proto", "")
	s.prints(`{"n":1}`, "produce t -p 0 --schema proto --schema-message D", "")
	s.prints("text", "produce t -p 0", "")
	s.prints("", "consume t -e --decode --record-type", `C {"n":1} D {"n":1} - text$`)
	s.prints(`{"schema":{"type":"struct","name":"E"},"payload":{}}`, "produce t -p 0", "")
	for _, name := range []string{"A", "B", "C", "D", "E"} {
		s.prints("", "consume t -e --decode -o json", `"record_type":"`+name+`"`)
	}
	s.fails("", "consume t -e --record-type", "needs --decode")
}
