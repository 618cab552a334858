package main

import (
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"ottla/internal/registry/schema"
)

const orderSchema = `{"type":"record","name":"Order","fields":[
	{"name":"id","type":"long"},{"name":"status","type":["null","string"]}]}`

// transcript runs command lines against a broker. In an expected text, a blank stands for any white space,
// and ^ and $ for the ends of the output.
type transcript struct {
	*testing.T
	broker
}

func (s transcript) run(in, line string) (string, error) {
	out, err := run(s.Context(), strings.NewReader(in), append(strings.Fields(line), "-b", s.address)...)
	return strings.Join(strings.Fields(out), " "), err
}

func (s transcript) prints(in, line, want string) {
	s.Helper()
	if out, err := s.run(in, line); err != nil || !strings.Contains("^"+out+"$", want) {
		s.Fatalf("%s: got %s (error: %v), want %s", line, out, err, want)
	}
}

func (s transcript) fails(in, line string, wants ...string) {
	s.Helper()
	out, err := s.run(in, line)
	for _, want := range wants {
		if err == nil || !strings.Contains(out+err.Error(), want) {
			s.Fatalf("%s: got %s (error: %v), want a failure with %s", line, out, err, want)
		}
	}
}

func TestEmptyValueIsATombstoneOnlyOnRequest(t *testing.T) {
	s := transcript{t, startBroker(t)}
	s.prints(`"string"`, "schema register s -", "")
	s.fails("a:\n", "produce t -K : --schema s", "line 1", "--tombstone")
	s.fails("\n{\n}\n", "produce t --schema s", "line 2: the value is not JSON", "jq -c")
	s.prints("a:\n\nb:\"\"\n", "produce t -p 0 -K : --key-schema s --schema s --tombstone", "")
	s.prints("\n", "produce t -p 0 -k c --schema s --tombstone", "")
	s.prints("d:\r\n", "produce t -p 0 -K : --tombstone", "")
	s.prints("e:\n", "produce t -p 0 -K :", "")
	out := s.ottla(t, "", "consume", "t", "-e", "--decode", "-o", "json", "--filter", "value IS NULL")
	for key, want := range map[string]bool{"a": true, "b": false, "c": true, "d": true, "e": false} {
		if strings.Contains(out, `"key":"`+key+`"`) != want || strings.Count(out, `"value":null`) != 3 {
			t.Errorf("key %s: the tombstones are %s", key, out)
		}
	}
}

func TestLifeOfASubject(t *testing.T) {
	s := transcript{t, startBroker(t)}
	changed := strings.Replace(orderSchema, "status", "state", 1)
	s.prints("", "schema list -o json", "^[]$")
	s.prints(orderSchema, "schema check a/b -", "has no versions")
	s.prints(orderSchema, "schema register a/b -", "a/b 1 1 AVRO")
	s.fails(changed, "schema check a/b -", "not compatible", "state", "level is BACKWARD.")
	s.fails(changed, "schema check a/b - -o json", `"compatible": false`)
	s.fails(changed, "schema register a/b -", "state")
	s.prints("", "schema config a/b --compatibility none --mode read-only", "NONE READONLY false")
	s.fails(changed, "schema register a/b -", "read-only")
	s.prints("", "schema config a/b --mode readwrite --normalize", "NONE READWRITE true")
	s.prints(changed, "schema register a/b -", "a/b 2 2 AVRO")
	s.prints("", "schema config a/b --validate-new-schemas=false", "NONE READWRITE true false")
	s.prints("", "schema config a/b --reset", "BACKWARD READWRITE false true")
	s.prints("", "schema get a/b --version 1", `"name": "status"`)
	s.prints("", "schema get --id 2 -o json", `"id": 2`)
	s.fails("", "schema delete a/b --version 0", "1 or more")
	s.fails("", "schema delete a/b --permanent", "without --permanent first")
	s.prints("", "schema delete a/b --version latest", "a/b 2 false")
	s.prints("", "schema list a/b --deleted", "a/b 1 1 AVRO false a/b 2 2 AVRO true")
	s.prints("", "schema delete a/b", "a/b 1 false")
	s.prints("", "schema list --deleted", "a/b 2 2 AVRO true")
	s.prints("", "schema delete a/b --permanent", "a/b 1 2 true")
	s.fails("", "schema get a/b", "ottla schema list")
}

func TestJSONInAndOutBySchema(t *testing.T) {
	s := transcript{t, startBroker(t)}
	s.prints(`"string"`, "schema register o-key -", "AVRO")
	s.prints(orderSchema, "schema register o-value -", "AVRO")
	const first, second = `{"id":1,"status":"new"}`, `{"id":2,"status":"refunded"}`
	s.fails("a|"+first+"\r\n\n7|"+second+"\nc|{\"id\":3,\"status\":4}\nd|"+first,
		"produce o -K | --key-schema o-key --schema o-value", "line 4", "status", "2 records acknowledged, 1 not")
	s.fails("a|", "produce o -K | --schema o-value", "line 1")
	s.prints("", "consume o -e --decode --keys", `^"a" `+first+` "7" `+second+"$")
	s.prints("", "consume o -e -c 1 --decode --filter value.status='refunded'", "^"+second+"$")
	s.prints("", "consume o -e --decode -o json --filter key='a'",
		`"value":`+first+`,"key_schema":{"id":1,"type":"AVRO"}`)
	s.prints("\x00\x00\x00\x00\x63\n{\"id\":9}", "produce o", "")
	s.prints("", "consume o -e --decode -o json", `"value_error":"does not decode with schema 99`)
	s.prints("", "consume o -e -g g -c 1 --decode --filter value.id>1", "leaves out "+second+"$")
	s.prints("", "consume o -e -g g --filter value.id>0", `{"id":9}$`)
	s.fails("", "consume o --share --filter value.id=1", "cannot be used with --share")

	s.prints(`syntax = "proto3"; message Money { int32 cents = 1; }`, "schema register money -", "PROTOBUF")
	s.prints(`syntax = "proto3"; import "m.proto"; message A {} message B { Money sum = 1; }`,
		"schema register p-value - --reference m.proto=money", "PROTOBUF")
	s.prints(`{"sum":{"cents":5}}`, "produce p --schema p-value --schema-message B", "")
	s.prints(`{"type":"object","required":["n"]}`, "schema register j -", "JSON")
	s.fails("{\"n\":1}\n{}", "produce p --schema j", "line 2")
	s.prints("", "consume p -e --decode", `^{"sum":{"cents":5}} {"n":1}$`)
}

func TestRegistryFailureLosesNoRecord(t *testing.T) {
	denying := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
	}))
	defer denying.Close()
	s := transcript{t, startBroker(t)}
	s.prints("", "queue create q --partitions 1", "")
	s.prints(`"string"`, "schema register q-value -", "q-value 1 1")
	s.prints("before\n\x00\x00\x00\x00\x01\x02a\nafter", "produce q", "")
	for _, consume := range []string{"consume q -e --decode -g g", "consume q -e --decode --share"} {
		s.fails("", consume+" --registry "+denying.URL, "before", "offset 1 of partition q-0", "403")
		s.prints("", consume, `^"a" after$`)
	}
}

func TestRegistryConfigFileLogsInOverTLS(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"schema":"%s\u001b"}`, r.Header.Get("Authorization"))
	}))
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for setting, want := range map[string]string{
		"basic.auth.user.info=a:b/": "Basic YTpiLw==", "bearer.auth.token=t": "Bearer t",
	} {
		file := filepath.Join(t.TempDir(), "registry.properties")
		text := fmt.Sprintf("schema.registry.url=%s\n%s\nssl.truststore.type=PEM\n"+
			"schema.registry.ssl.truststore.certificates=%s",
			server.URL, setting, strings.ReplaceAll(string(ca), "\n", `\n`))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := run(t.Context(), nil, "schema", "get", "s", "--registry-config", file); got != want+"\x1b\n" {
			t.Errorf("%s: got %q, %v", setting, got, err)
		}
	}
}

func TestSchemaFilesAsPeopleSaveThem(t *testing.T) {
	windows := "\ufeff" + strings.ReplaceAll(orderSchema, "\n", "\r\n")
	wide, err := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(windows)))
	if err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{
		windows: orderSchema, string(wide): orderSchema, string(wide[2:]): "save it as UTF-8", " \n": "empty",
	} {
		if got := fmt.Sprint(readSchemaText("-", strings.NewReader(file))); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", file, got, want)
		}
	}
	for text, want := range map[string]schema.Type{
		orderSchema[:40]: schema.Avro,
		`{"properties":{"type":{"const":"record"}}}`: schema.JSON,
		"// \"type\": \"record\"\nmessage A {}":      schema.Protobuf,
		`{"type":"string"}`:                          "",
	} {
		if got := guessSchemaType("a.json", text); got != want {
			t.Errorf("%s is taken for %q", text, got)
		}
	}
}
