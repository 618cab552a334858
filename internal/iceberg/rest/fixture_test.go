package rest

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"ottla/controller/authz"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/httpserver"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/audit"
	"ottla/protocol/config"
)

const (
	tables = "/namespaces/ottla/tables"
	topic  = "shop.orders-eu"
	load   = "GET " + tables + "/" + topic
)

// fixture is a broker that learns of changes only by catching up. Only alice and the super user admin may read its
// table, and topics without an ACL are open.
type fixture struct {
	*testing.T
	catalog         *Catalog
	store           *buckettest.Memory
	committed, seen *image.Image
	ownerErr        error
	quorumErr       error
	table           *state.Table
	password        string      // of every user
	header          http.Header // of the next requests
}

func inFixture(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, store: buckettest.NewMemory(), committed: image.Empty(), password: "p:w", header: http.Header{}}
		f.apply(record.Of(&record.Config{ResourceType: int32(config.Broker), Name: config.StorageID, Value: new("id")}))
		f.seen = f.committed
		seen, log := func() *image.Image { return f.seen }, audit.New(slog.New(slog.DiscardHandler))
		defer log.Close()
		settings := authz.Settings{AllowIfNoACL: true, SuperUsers: []protocol.Principal{{Type: "User", Name: "admin"}}}
		f.catalog = New(Options{
			Image: seen, CatchUp: f.catchUp, Bucket: f.store, LogIn: f.logIn, Audit: log, Secret: "secret",
			Authorizer: authz.New(settings, seen), CheckOwner: func(context.Context) error { return f.ownerErr },
			Store: bucket.Config{URL: "s3://b/p/", Endpoint: "http://127.0.0.1:1/", AccessKey: "a", SecretKey: "s"},
		})
		f.createTopic()
		f.commit()
		f.allowAlice(true)
		test(f.as("alice"))
	})
}

func (f *fixture) catchUp(context.Context) error {
	if f.quorumErr == nil {
		f.seen = f.committed
	}
	return f.quorumErr
}

func (f *fixture) logIn(_ http.ResponseWriter, r *http.Request) (audit.Client, int, string) {
	client := httpserver.Client(r.RemoteAddr)
	user, password, _ := r.BasicAuth()
	if password != f.password {
		return client, http.StatusUnauthorized, "authentication failed"
	}
	client.Principal = protocol.Principal{Type: "User", Name: user}
	return client, 0, ""
}

func (f *fixture) apply(r *record.Record) {
	f.committed, _ = f.committed.Apply(f.committed.Offset()+1, 1, []*record.Record{r})
}

func (f *fixture) createTopic() {
	f.table = &state.Table{ID: protocol.NewID(), Topic: topic}
	f.apply(record.Of(&record.Topic{Name: topic, Id: f.table.ID[:]}))
}

// commit replaces the table's metadata file, and deletes the old one at once.
func (f *fixture) commit() {
	f.store.Remove(f.table.Main.Key)
	f.table.Version++
	content := fmt.Appendf(nil, `{"v":%d}`, f.table.Version)
	f.table.Main = state.Object{Key: fmt.Sprintf("tables/%.8x", sha256.Sum256(content)), Size: int64(len(content))}
	f.store.Set(f.table.Main.Key, content)
	f.apply(image.TableRecord(f.table))
}

func (f *fixture) allowAlice(allowed bool) {
	f.apply(image.ACLRecord(acl.ACL{
		Pattern: acl.Pattern{Resource: protocol.ResourceTopic, Type: acl.Prefixed, Name: "shop."},
		Entry:   acl.Entry{Principal: "User:alice", Host: "*", Operation: protocol.OpRead, Permission: acl.Allow},
	}, !allowed))
}

func (f *fixture) as(user string) *fixture {
	f.header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+f.password)))
	return f
}

// expect sends "METHOD PATH [FORM]", and checks the status and that the body is JSON which contains want.
func (f *fixture) expect(request string, status int, want string) *httptest.ResponseRecorder {
	f.Helper()
	parts := append(strings.Fields(request), "")
	w, r := httptest.NewRecorder(), httptest.NewRequest(parts[0], Path+"/v1"+parts[1], strings.NewReader(parts[2]))
	r.Header = f.header.Clone()
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	f.catalog.ServeHTTP(w, r)
	if w.Code != status || !strings.Contains(w.Body.String(), want) || w.Body.Len() > 0 && !json.Valid(w.Body.Bytes()) {
		f.Errorf("%.100s: got %d %s, want %d with %s", request, w.Code, w.Body, status, want)
	}
	return w
}
