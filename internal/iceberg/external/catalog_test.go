package external

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"ottla/internal/iceberg/table"
	"ottla/internal/storage/bucket"
)

// version returns a table after n commits. It keeps two snapshots, and every third commit changes the schema.
func version(n int64) *table.Metadata {
	m := table.New(table.Store{URL: "s3://store"}, "t").Metadata()
	m.TableUUID, m.LastSequenceNumber, m.LastUpdatedMs, m.CurrentSchemaID = "ours", n, n+1, int32(n/3)
	day := table.PartitionField{Name: "timestamp_day", Transform: "day", SourceID: 3, FieldID: 1000}
	m.PartitionSpecs, m.LastPartitionID = []table.PartitionSpec{{Fields: []table.PartitionField{day}}}, day.FieldID
	for id := range m.CurrentSchemaID + 1 {
		fields := fmt.Appendf(nil, `[{"id":1},{"id":2},{"id":3},{"id":9,"type":"decimal(%d, 2)"}]`, 9+id)
		m.Schemas = append(m.Schemas, table.Schema{SchemaID: id, Fields: fields})
	}
	for id := max(1, n-1); id <= n; id++ {
		m.Snapshots = append(m.Snapshots, table.Snapshot{SnapshotID: id, SequenceNumber: id, SchemaID: int32(id / 3)})
		m.CurrentSnapshotID, m.Refs["main"] = id, table.Ref{SnapshotID: id}
	}
	return m
}

func (f *fake) publish(m *table.Metadata) error {
	return f.client.Publish(f.Context(), "ottla", "t", m)
}

// expect checks the current snapshot and then all of them, each as ID/SCHEMA.
func (f *fake) expect(want string) {
	f.Helper()
	got := fmt.Sprintf("%d/%d:", f.table.Refs["main"].SnapshotID, f.table.CurrentSchemaID)
	for _, s := range f.table.Snapshots {
		got += fmt.Sprintf(" %d/%d", s.SnapshotID, s.SchemaID)
	}
	if got != want || f.table.Properties["gc.enabled"] != "false" {
		f.Errorf("the catalog has %q with %v, want %q", got, f.table.Properties, want)
	}
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("got the error %v, want %q and no secret", err, want)
	}
}

func TestTheCopyFollowsAndNeverGoesBack(t *testing.T) {
	f := newFake(t)
	f.check(f.publish(version(0)))
	f.expect("0/10:")
	f.check(f.publish(version(2)))
	f.token, f.table.Properties["gc.enabled"] = "second", "true"
	f.check(f.publish(version(3)))
	f.expect("3/20: 2/10 3/20")
	f.check(f.publish(version(9)))
	writes := f.writes
	for _, n := range []int64{9, 8, 0} {
		f.check(f.publish(version(n)))
	}
	restored := version(9)
	restored.CurrentSnapshotID = 77
	expectError(t, f.publish(restored), "after a restore")
	if f.expect("9/40: 8/30 9/40"); f.writes != writes {
		t.Errorf("%d needless writes", f.writes-writes)
	}
}

func TestPublishRecoversFromAnyLostResponse(t *testing.T) {
	const namespaceCreation = 2 // the table's creation shows its outcome
	const move = 5              // whose failure is only a notice
	for lost := 1; lost <= 7; lost++ {
		f := newFake(t)
		f.lostWrite = lost
		if err := f.publish(version(3)); lost != namespaceCreation && lost != move {
			expectError(t, err, "status 504")
		}
		f.check(f.publish(version(3)))
		f.expect("3/20: 2/10 3/20")
	}
}

// repartitioned returns version 3 with two more specs. The default one needs the newest schema.
func repartitioned() *table.Metadata {
	m := version(3)
	m.Schemas[1].Fields = []byte(`[{"id":1},{"id":2},{"id":3},{"id":10}]`)
	page := table.PartitionField{Name: "page", Transform: "identity", SourceID: 10, FieldID: 1001}
	m.PartitionSpecs = append(m.PartitionSpecs,
		table.PartitionSpec{SpecID: 1}, table.PartitionSpec{SpecID: 2, Fields: []table.PartitionField{page}})
	m.DefaultSpecID = 2
	return m
}

func TestTheCopyFollowsNewSpecsFromAnyStep(t *testing.T) {
	for lost := 1; lost <= 3; lost++ {
		f := newFake(t)
		f.check(f.publish(version(2)))
		f.lostWrite = f.writes + lost
		expectError(t, f.publish(repartitioned()), "status 504")
		f.check(f.publish(version(2))) // a deposed committer
		f.check(f.publish(repartitioned()))
		f.expect("3/20: 2/10 3/20")
		if len(f.table.PartitionSpecs) != 3 || f.table.DefaultSpecID != 2 {
			t.Errorf("the copy has spec %d of %v", f.table.DefaultSpecID, f.table.PartitionSpecs)
		}
	}
}

func TestNoSnapshotIsPublishedWithoutItsSpec(t *testing.T) {
	f := newFake(t)
	f.check(f.publish(version(2)))
	f.answers = map[string]int{"add-spec": http.StatusOK}
	expectError(t, f.publish(repartitioned()), "not kept the ids")
	f.answers = nil
	renumbered := repartitioned()
	renumbered.PartitionSpecs[1].SpecID = 7
	expectError(t, f.publish(renumbered), "not kept the ids")
	f.expect("2/20: 1/10 2/10")
}

func TestOtherWritersAreReportedAndLeftAlone(t *testing.T) {
	for want, change := range map[string]func(*table.Metadata){
		"ottla has not created":    func(m *table.Metadata) { clear(m.Properties) },
		"another cluster":          func(m *table.Metadata) { m.Properties[ownerProperty] = "other" },
		"changed the property":     func(m *table.Metadata) { m.Properties[publishedProperty] = "?" },
		"committed a snapshot":     func(m *table.Metadata) { m.LastSequenceNumber++ },
		"added a branch or tag":    func(m *table.Metadata) { m.Refs["audit"] = m.Refs["main"] },
		"changed the schema":       func(m *table.Metadata) { m.CurrentSchemaID = 0 },
		"changed the partitioning": func(m *table.Metadata) { m.PartitionSpecs[0].SpecID++ },
		"format version 3":         func(m *table.Metadata) { m.FormatVersion++ },
	} {
		f := newFake(t)
		f.check(f.publish(version(2)))
		change(f.table)
		f.onCommit = func() { t.Errorf("%s: the table is written to", want) }
		expectError(t, f.publish(version(3)), want)
	}
}

func TestACommitBetweenOurLoadAndOurCommitIsNotOverwritten(t *testing.T) {
	f := newFake(t)
	f.check(f.publish(version(1)))
	f.onCommit = func() { f.table.Refs["main"] = table.Ref{SnapshotID: 77} }
	expectError(t, f.publish(version(2)), "changed the current snapshot")
	f.expect("77/10: 1/10")
}

func TestANamePassesToTheNextTableOnceItIsRemoved(t *testing.T) {
	f, next := newFake(t), version(1)
	next.TableUUID = "next"
	f.check(f.client.Remove(t.Context(), "ottla", "t", "ours"))
	f.check(f.publish(version(3)))
	expectError(t, f.publish(next), "an earlier topic")
	f.check(f.client.Remove(t.Context(), "ottla", "t", "ours"))
	f.check(f.publish(next))
	f.check(f.client.Remove(t.Context(), "ottla", "t", "ours"))
	f.expect("1/10: 1/10")
}

func TestBadResponsesAreErrorsWithoutSecrets(t *testing.T) {
	for want, response := range map[string]struct {
		status int
		body   string
	}{
		"redirect":               {307, ""},
		"bad token [hidden]":     {401, `{"error":{"message":"bad token s3cret"}}`},
		"invalid_client":         {400, `{"error":"invalid_client"}`},
		"Not Found":              {404, "<p>Authorization: Bearer s3cret"},
		"not that of an Iceberg": {200, "<html>"},
		"no table metadata":      {200, "{}"},
		"larger than":            {200, strings.Repeat(" ", maxResponseBytes+1)},
	} {
		c := connect(t, Config{Token: "s3cret"}, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/moved" || r.Header.Get("Authorization") != "Bearer s3cret" {
				t.Errorf("a request for %s with %v", r.URL, r.Header)
			}
			w.Header().Set("Location", "/moved")
			http.Error(w, response.body, response.status)
		})
		expectError(t, c.Remove(t.Context(), "ottla", "t", "ours"), want)
	}
}

func TestASilentCatalogTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, _ := net.Pipe()
		dial := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
		c, err := New(Config{URL: "http://catalog.invalid", Store: bucket.Config{Dial: dial}})
		if err == nil {
			err = c.send(t.Context(), "", http.MethodGet, c.root+"/config", nil, nil)
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
	})
}

func TestBadSettingsAreRefused(t *testing.T) {
	for _, c := range []Config{
		{}, {URL: "host:8181"}, {URL: "http://me:s3cret@host"}, {URL: "http://host?token=s3cret"},
		{URL: "http://host", Credential: "s3cret"}, {URL: "http://host", Credential: "a:s3cret", Token: "s3cret"},
		{URL: "http://host", Scope: "all"}, {URL: "http://host", Credential: "a:b", OAuthURL: "http://a:s3cret@host"},
	} {
		_, err := New(c)
		expectError(t, err, "ottla.iceberg.catalog.")
	}
}

func TestNamesSuitEveryCatalogAndStayApart(t *testing.T) {
	for name, want := range map[string]string{
		"a_1": "a_1",
		"a-1": "a_1_2f8fe63a",
		"a.1": "a_1_4a5f06ec",
		"A_1": "a_1_47b34af5",
		"_a_": "a_dee5fddd",
		"-":   "3973e022",

		strings.Repeat("a", 249): strings.Repeat("a", 200) + "_d2cdb8b7",
	} {
		if got := new(Catalog).NameOf(name); got != want {
			t.Errorf("%s is called %s, want %s", name, got, want)
		}
	}
}

func TestTheTokenComesFromTheConfiguredEndpointAndScope(t *testing.T) {
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"access_token": %q}`, r.FormValue("scope"))
	}))
	defer issuer.Close()
	settings := Config{Credential: "a:b", Scope: "PRINCIPAL_ROLE:ALL", OAuthURL: issuer.URL}
	c := connect(t, settings, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer PRINCIPAL_ROLE:ALL" {
			fmt.Fprint(w, "{}")
		}
	})
	if _, err := c.login(t.Context()); err != nil {
		t.Error(err)
	}
}
