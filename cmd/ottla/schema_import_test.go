package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
)

// schemaRecord is a line for "produce -K |" with a record of Confluent's registry.
func schemaRecord(subject string, version, id int, text, more string) string {
	name := fmt.Sprintf(`"subject":%q,"version":%d`, subject, version)
	return fmt.Sprintf(`{"keytype":"SCHEMA",%s,"magic":1}|{%[1]s,"id":%d,"schema":%q%s}`+"\n", name, id, text, more)
}

func startWithOldRegistry(t *testing.T) transcript {
	s := transcript{t, startBroker(t)}
	s.prints("", "topic create _schemas -p 1 -c cleanup.policy=compact", "")
	s.prints(schemaRecord("z", 3, 40, orderSchema, "")+
		schemaRecord("a", 1, 41, `["null","Order"]`, `,"references":[{"name":"Order","subject":"z","version":3}]`)+
		schemaRecord("b", 1, 1, `"int"`, `,"deleted":true`)+
		schemaRecord("b", 2, 7, `{"type":"object"}`, `,"schemaType":"JSON","md5":"AAECAwQFBgcICQoLDA0ODw=="`)+
		schemaRecord(":.eu:c", 1, 7, `syntax="proto3"; message C {}`, `,"schemaType":"PROTOBUF"`)+
		`{"keytype":"CONFIG","subject":null,"magic":0}|{"compatibilityLevel":"FULL"}
		{"keytype":"CONFIG","subject":"b","magic":0}|{"compatibilityLevel":"NONE"}
		{"keytype":"MODE","subject":"b","magic":0}|{"mode":"READONLY"}`, "produce _schemas -K |", "")
	return s
}

func (s transcript) hasOldRegistry() {
	s.Helper()
	s.prints("", "schema list --deleted a b z :.eu:c",
		"a 1 41 AVRO false b 1 1 AVRO true b 2 7 JSON false z 3 40 AVRO false :.eu:c 1 7 PROTOBUF false$")
	s.prints("", "schema get --id 00010203-0405-0607-0809-0a0b0c0d0e0f", "object")
	s.prints("", "schema config", "FULL READWRITE")
	s.prints("", "schema config :.eu:", "READWRITE")
	s.prints("", "schema config b", "NONE READONLY")
}

// registryURL serves the broker's registry over HTTP, and calls observe after each request.
func (s transcript) registryURL(observe func(*http.Request)) string {
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.address))
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(cl.Close)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, readErr := io.ReadAll(r.Body)
		resp, err := client.OverKafka(cl)(r.Context(), api.Request{Method: r.Method, Target: r.RequestURI, Body: body})
		if err := cmp.Or(readErr, err); err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		observe(r)
		w.WriteHeader(resp.Status)
		fmt.Fprintf(w, "%s", resp.Body)
	}))
	s.Cleanup(server.Close)
	return server.URL
}

func TestRegistryInATopicIsImportedAndNotDisturbed(t *testing.T) {
	const command = "schema import --from-topic _schemas"
	s := startWithOldRegistry(t)
	before := s.ottla(t, "", "consume", "_schemas", "-e", "-o", "json")
	s.prints("", command+" --dry-run", "would import 5 versions")
	s.prints("", "schema list --deleted -o json", "^[]$")
	s.prints("", command, "imported 5 versions")
	s.hasOldRegistry()
	s.prints("", command, "^imported 0 versions; 5 already present$")
	if after := s.ottla(t, "", "consume", "_schemas", "-e", "-o", "json"); after != before {
		t.Errorf("the topic has changed to %s", after)
	}

	second := transcript{t, startBroker(t)}
	second.prints("", "schema import --from "+s.registryURL(func(r *http.Request) {
		if r.Method != http.MethodGet {
			t.Errorf("the source got %s %s", r.Method, r.URL)
		}
	}), "imported 5 versions")
	second.hasOldRegistry()
	second.prints(`"bytes"`, "schema register new -", "new 1 42")

	s.prints(schemaRecord("b", 3, 50, `"long"`, "")+`{"keytype":"DELETE_SUBJECT","subject":"z"}|{"version":3}
		{"keytype":"DELETE_SUBJECT","subject":"a"}|{"version":1}`, "produce _schemas -K |", "")
	s.prints("", command, "imported 1 version; 3 already present")
	s.prints("", "schema list", "DELETED :.eu:c 1 7 PROTOBUF false b 3 50 AVRO false$")
	s.prints("", "schema config b", "NONE READONLY")
}

func TestSchemaImportReportsConflictsBeforeAnyChange(t *testing.T) {
	s := startWithOldRegistry(t)
	s.prints(`"string"`, "schema register a -", "a 1 1")
	s.prints(schemaRecord("broken", 1, 60, "{", ""), "produce _schemas -K |", "")
	s.fails("", "schema import --from-topic _schemas",
		"3 conflicts", "the id 41 in the source, and 1", "the id 1, which belongs", "'broken' is invalid")
	s.prints("", "schema list --deleted", "DELETED a 1 1 AVRO false$")
	s.prints("", "schema config", "BACKWARD READWRITE")
	s.prints("", "schema import --from-topic _schemas --exclude a --exclude b --exclude broken", "imported 2 versions")
	s.prints("", "schema import --from-topic _schemas --exclude a --exclude b --exclude broken",
		"decoded wrongly: its id 1 belongs to")
}

func TestIDsThatAreNotImportedAreNotGivenOutAgain(t *testing.T) {
	const command = "schema import --from-topic _schemas --exclude :.eu:c"
	s := startWithOldRegistry(t)
	s.prints(schemaRecord("gone", 1, 90, `"long"`, "")+`{"keytype":"SCHEMA","subject":"gone","version":1}|`,
		"produce _schemas -K |", "")
	s.prints("", command, "the registry: new ids begin after 90 context '.eu': new ids begin after 7")
	s.prints("", command, "4 already present")
	s.fails("", "schema get --id 90", "not found")

	// The second import is interrupted while the placeholder exists.
	second, source := transcript{t, startBroker(t)}, s.registryURL(func(*http.Request) {})
	second.interruptImport("--from", source)
	second.prints("", "schema list", "placeholder 1 90")
	second.prints("", "schema import --from "+source, "does not tell the highest id of context '.eu'")
	for _, target := range []transcript{s, second} {
		target.prints("", "schema list --deleted --prefix ottla -o json", "^[]$")
		target.prints(`"bytes"`, "schema register new -", "new 1 91")
	}
	s.prints(`"bytes"`, "schema register :.eu:new -", "new 1 8")
}

func TestALaterImportTakesAnIDThatWasReserved(t *testing.T) {
	const command = "schema import --from-topic _schemas"
	s := startWithOldRegistry(t)
	s.prints(`{"keytype":"SCHEMA","subject":"compacted","version":1}|`, "produce _schemas -K |", "")
	s.prints("", command, "the registry: new ids begin after 42")
	s.prints(schemaRecord("later", 1, 42, `"long"`, ""), "produce _schemas -K |", "")
	s.prints("", command, "imported 1 version")
	s.prints("", "schema get --id 42", "long")
}

// interruptImport cancels an import after its first registration.
func (s transcript) interruptImport(flag, source string) {
	ctx, interrupt := context.WithCancel(s.Context())
	defer interrupt()
	target := s.registryURL(func(r *http.Request) {
		if r.Method == http.MethodPost {
			interrupt()
		}
	})
	_, err := run(ctx, nil, "schema", "import", flag, source, "-b", s.address, "--registry", target)
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "again to resume") {
		s.Fatal(err)
	}
}

func TestInterruptedSchemaImportResumes(t *testing.T) {
	s := startWithOldRegistry(t)
	s.interruptImport("--from-topic", "_schemas")
	s.prints("", "schema config", "READWRITE")
	s.prints("", "schema config :.eu: --mode import --force", "IMPORT") // as a killed import leaves it
	s.fails(`"int"`, "schema register :.eu:new -", "run `ottla schema import` again")
	s.prints("", "schema import --from-topic _schemas", "imported 4 versions; 1 already present")
	s.hasOldRegistry()
}
