package external

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"ottla/internal/iceberg/table"
	"ottla/internal/storage/bucket"
)

// fake is a catalog with room for the table ottla.t. It numbers schemas in tens and respells them.
type fake struct {
	*testing.T
	client *Catalog
	dir    string // has the files of s3://store

	mu        sync.Mutex
	file      string   // the name of its metadata file
	created   []string // the location in each request to create the table
	token     string
	namespace bool
	table     *table.Metadata
	writes    int
	lostWrite int            // this write is carried out, and answered with an error
	onCommit  func()         // runs before the requirements are checked
	answers   map[string]int // the status for "register", "create LOCATION", an action or a property; 200 ignores an action
}

func connect(t *testing.T, c Config, handler http.HandlerFunc) *Catalog {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	c.URL = server.URL
	client, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func newFake(t *testing.T) *fake {
	f := &fake{T: t, dir: t.TempDir(), token: "first", onCommit: func() {}}
	f.file, f.answers = "v1", map[string]int{"register": http.StatusNotFound} // like SeaweedFS
	files, err := bucket.Open(bucket.Config{URL: bucket.DirectoryURL(f.dir)})
	f.check(err)
	c := Config{Warehouse: "a&b", Credential: "id:se:cret", Files: table.Store{Bucket: files, URL: "s3://store"}}
	f.client = connect(t, c, func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		defer f.mu.Unlock()
		status, body := f.serve(r)
		if r.Method != http.MethodGet {
			if f.writes++; f.writes == f.lostWrite {
				status = http.StatusGatewayTimeout
			}
		}
		w.WriteHeader(status)
		f.check(json.NewEncoder(w).Encode(body))
	})
	return f
}

func (f *fake) check(err error) {
	f.Helper()
	if err != nil {
		f.Error(err)
	}
}

func (f *fake) serve(r *http.Request) (status int, body object) {
	const tables = "/v1/p%2Fq/namespaces/ottla/tables"
	status = http.StatusOK
	switch route := r.Method + " " + r.RequestURI; {
	case route == "POST /v1/oauth/tokens" && r.FormValue("client_secret") == "se:cret":
		return status, object{"access_token": f.token}
	case r.Header.Get("Authorization") != "Bearer "+f.token:
		status = http.StatusUnauthorized
	case route == "GET /v1/config?warehouse=a%26b":
		return status, object{"defaults": object{"prefix": "other"}, "overrides": object{"prefix": "p%2Fq"}}
	case route == "POST /v1/p%2Fq/namespaces":
		if f.namespace {
			status = http.StatusConflict
		}
		f.namespace = true
	case route == "POST "+tables && f.namespace && f.table == nil:
		status = f.create(r)
	case route == "POST /v1/p%2Fq/namespaces/ottla/register":
		status = f.register(r)
	case f.table == nil:
		status = http.StatusNotFound
	case route == "POST "+tables+"/t":
		status = f.commit(r)
	case route == "DELETE "+tables+"/t?purgeRequested=false":
		f.table = nil
	case route != "GET "+tables+"/t":
		f.Errorf("unexpected request %s", route)
	}
	if f.file == "" {
		return status, object{"metadata": f.table}
	}
	return status, object{"metadata": f.table, "metadata-location": "metadata/" + f.file + ".metadata.json"}
}

func (f *fake) register(r *http.Request) (status int) {
	if status := f.answers["register"]; status != 0 {
		return status
	}
	var req map[string]string
	f.check(json.NewDecoder(r.Body).Decode(&req))
	content, err := os.ReadFile(strings.Replace(req["metadata-location"], "s3://store", f.dir, 1))
	f.check(cmp.Or(err, json.Unmarshal(content, &f.table)))
	return http.StatusOK
}

func (f *fake) create(r *http.Request) (status int) {
	var req struct {
		Location   string
		Schema     table.Schema
		Spec       table.PartitionSpec `json:"partition-spec"`
		Properties map[string]string
	}
	f.check(json.NewDecoder(r.Body).Decode(&req))
	f.created = append(f.created, req.Location)
	if status := f.answers["create "+req.Location]; status != 0 {
		return status
	}
	f.table = &table.Metadata{
		FormatVersion: 2, TableUUID: fmt.Sprint("theirs-", f.writes), LastUpdatedMs: 1000, Properties: req.Properties,
		Schemas: []table.Schema{req.Schema}, PartitionSpecs: []table.PartitionSpec{req.Spec},
		Refs: map[string]table.Ref{}, Location: cmp.Or(req.Location, "s3://theirs--table-s3"),
	}
	return http.StatusOK
}

func (f *fake) commit(r *http.Request) (status int) {
	var req struct {
		Requirements, Updates []struct {
			Type, Action, UUID string
			Location           string
			Spec               table.PartitionSpec
			SpecID             int32 `json:"spec-id"`
			Schema             table.Schema
			Snapshot           table.Snapshot
			Updates            map[string]string
			SchemaID           int32   `json:"schema-id"`
			SnapshotID         int64   `json:"snapshot-id"`
			SnapshotIDs        []int64 `json:"snapshot-ids"`
		}
	}
	f.check(json.NewDecoder(r.Body).Decode(&req))
	f.onCommit()
	t := f.table
	for _, q := range req.Requirements {
		if q.Type == "assert-table-uuid" && q.UUID != t.TableUUID ||
			q.Type == "assert-ref-snapshot-id" && q.SnapshotID != t.Refs["main"].SnapshotID {
			return http.StatusConflict
		}
	}
	for _, u := range req.Updates {
		status := f.answers[u.Action]
		for property := range u.Updates {
			status = cmp.Or(status, f.answers[property])
		}
		if status == http.StatusOK {
			continue
		} else if status != 0 {
			return status
		}
		switch u.Action {
		case "set-location":
			t.Location = u.Location
		case "add-spec":
			for _, field := range u.Spec.Fields {
				if !bytes.Contains(t.Schemas[t.CurrentSchemaID/10].Fields, fmt.Appendf(nil, `"id":%d`, field.SourceID)) {
					return http.StatusBadRequest
				}
			}
			u.Spec.SpecID = int32(len(t.PartitionSpecs))
			t.PartitionSpecs = slices.Insert(t.PartitionSpecs, 0, u.Spec)
		case "set-default-spec":
			t.DefaultSpecID = u.SpecID
		case "add-schema":
			u.Schema.SchemaID = int32(10 * len(t.Schemas))
			u.Schema.Fields = bytes.ReplaceAll(u.Schema.Fields, []byte(`, 2)"`), []byte(`,2)","doc":null`))
			t.Schemas = append(t.Schemas, u.Schema)
		case "set-current-schema":
			t.CurrentSchemaID = u.SchemaID
		case "add-snapshot":
			if u.Snapshot.SequenceNumber <= t.LastSequenceNumber || u.Snapshot.TimestampMs < t.LastUpdatedMs {
				return http.StatusBadRequest
			}
			t.Snapshots, t.LastSequenceNumber = append(t.Snapshots, u.Snapshot), u.Snapshot.SequenceNumber
		case "set-snapshot-ref":
			t.Refs["main"] = table.Ref{SnapshotID: u.SnapshotID}
		case "remove-snapshots":
			t.Snapshots = slices.DeleteFunc(t.Snapshots, func(s table.Snapshot) bool {
				return s.SnapshotID == u.SnapshotIDs[0]
			})
		case "set-properties":
			maps.Copy(t.Properties, u.Updates)
		}
	}
	return http.StatusOK
}
