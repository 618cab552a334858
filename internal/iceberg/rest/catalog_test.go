package rest

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/table"
	"ottla/internal/storage/bucket"
)

func TestRoutes(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.expect("GET /config?warehouse=any", 200, `"defaults":{"client.region":"us-east-1",`+
			`"s3.endpoint":"http://127.0.0.1:1","s3.path-style-access":"true","s3.region":"us-east-1"}`)
		f.expect("GET /namespaces", 200, `[["ottla"],["ottla_errors"]]`)
		f.expect("GET /namespaces?parent=ottla", 200, `[]`)
		f.expect("GET /namespaces/ottla", 200, `["ottla"]`)
		f.expect("HEAD /namespaces/ottla", 204, "")
		for _, unknown := range []string{"?parent=x", "/x", "/x/tables"} {
			f.expect("GET /namespaces"+unknown, 404, "NoSuchNamespaceException")
		}
		f.expect("GET "+tables, 200, `[{"namespace":["ottla"],"name":"shop.orders-eu"}]`)
		f.expect(load, 200, `{"metadata-location":"s3://b/p/`+f.table.Main.Key+`","config":{},"metadata":{"v":1}}`)
		f.expect("HEAD "+tables+"/"+topic, 204, "")
		f.expect("POST "+tables+"/"+topic+"/metrics {}", 204, "")
		f.expect("GET /namespaces/ottla%1Fshop/tables/orders-eu", 200, f.table.Main.Key)
		f.expect("GET /namespaces/ottla%1Fshop.orders-eu/tables/snapshots", 404, "NoSuchTableException")
		f.expect("POST "+tables+"/"+topic+" {}", 403, "read-only")
		f.expect("DELETE /namespaces/ottla", 403, "read-only")
		f.expect("GET /other", 404, "no such route")

		const side = "GET /namespaces/ottla_errors/tables/" + topic
		f.expect(side, 404, "rejected")
		written, err := table.New(table.Store{Bucket: f.store, URL: "s3://b/p"}, "side").
			Next(f.Context(), table.Change{Version: 1, Now: time.Now(), Schema: new(columns.Side())})
		if err != nil {
			f.Fatal(err)
		}
		f.table.Side = written.Object()
		f.commit()
		f.expect(side, 200, `"s3://b/p/side"`)
		f.table.Dropped = true
		f.commit()
		f.expect(side, 404, "NoSuchTableException")
		f.expect("GET "+tables, 200, `[]`)
		f.committed, f.seen, f.password = image.Empty(), image.Empty(), "unchecked"
		f.expect("GET /config", 404, "is off")
	})
}

func TestAReaderGetsTheNewestVersionOrAnError(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.header.Set("If-None-Match", f.expect(load, 200, `"v":1`).Header().Get("ETag"))
		f.expect(load, 304, "")
		f.ownerErr = errors.New("superseded")
		f.expect(load, 503, "owns the object store")
		f.ownerErr = nil
		f.commit()
		f.expect(load, 200, `"v":2`)

		var reading sync.WaitGroup
		release := f.store.Stall(bucket.OpGet)
		reading.Go(func() { f.expect(load, 200, `"v":3`) })
		synctest.Wait()
		f.commit()
		release()
		reading.Wait()

		for _, content := range []string{"{}", `{"v":4}`} {
			f.store.Set(f.table.Main.Key, []byte(content))
			f.expect(load, 500, "corrupt")
		}
		f.store.Remove(f.table.Main.Key)
		f.expect(load, 500, "missing")
		f.store.Fail(errors.New("down"), bucket.OpGet)
		f.expect(load, 503, "object store")
		if !f.catalog.memory.TryAcquire(memoryBytes) {
			f.Fatal("a request has kept its memory")
		}
		f.expect(load, 503, "too many")
		f.quorumErr = errors.New("no leader")
		f.expect(load, 503, "quorum")
	})
}

func TestRequestsShareOnlyACatchUpThatBeginsAfterThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer := make(chan error)
		c := New(Options{CatchUp: func(context.Context) error { return <-answer }})
		var waiting sync.WaitGroup
		for range 10 {
			waiting.Go(func() {
				if err := c.barrier.wait(t.Context()); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		close(answer)
		waiting.Wait()
		if n := c.barrier.begun.Load(); n != 2 {
			t.Errorf("%d calls, want one for the first request and one for the rest", n)
		}
	})
}

func TestAUserWithoutReadLearnsNothing(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.header.Set("If-None-Match", f.expect(load, 200, "").Header().Get("ETag"))
		f.as("bob").expect(load, 403, "permission Read")
		f.expect(load+"-absent", 403, "permission Read")
		f.expect("GET "+tables, 200, `[]`)
		f.expect("GET /config", 200, `"defaults":{}`)
		clear(f.header)
		f.expect("GET /namespaces", 401, "NotAuthorizedException")
	})
}

func TestADeletedTopicsTableGainsNoReaders(t *testing.T) {
	inFixture(t, func(f *fixture) {
		old := f.table
		f.apply(record.Of(&record.TopicDeletion{TopicId: old.ID[:]}))
		f.as("admin").expect(load, 200, "")
		f.allowAlice(false)
		f.as("bob").expect(load, 404, "does not exist")

		f.allowAlice(true) // for the next topic
		f.as("alice").expect(load, 404, "Alter on the cluster")
		f.createTopic()
		f.expect(load, 404, "does not exist")
		f.apply(record.Of(&record.TopicDeletion{TopicId: f.table.ID[:]}))
		f.expect(load, 404, "does not exist")
		f.expect("GET "+tables, 200, `[]`)
		old.Renamed = topic + "_deleted_1"
		f.apply(image.TableRecord(old))
		f.expect(load+"_deleted_1", 404, "does not exist")
		f.as("admin").expect(load+"_deleted_1", 200, "")
	})
}

const grant = "POST /oauth/tokens grant_type="

// useToken asks for a token, which the next requests then send.
func (f *fixture) useToken(form string) string {
	f.Helper()
	var answer struct {
		Token string `json:"access_token"`
	}
	if err := json.Unmarshal(f.expect(grant+form, 200, `"expires_in":3600`).Body.Bytes(), &answer); err != nil {
		f.Fatal(err)
	}
	f.header.Set("Authorization", "Bearer "+answer.Token)
	return answer.Token
}

func TestATokenWorksOnEveryBrokerUntilItOrItsPasswordEnds(t *testing.T) {
	inFixture(t, func(f *fixture) {
		token := f.useToken(credentialsGrant)
		f.catalog = New(f.catalog.o)
		time.Sleep(tokenLifetime - time.Second)
		token = f.useToken(exchangeGrant + "&subject_token=" + token)
		time.Sleep(tokenLifetime - time.Second)
		f.expect(load, 200, "")
		time.Sleep(time.Second)
		f.expect(load, 401, "expired")
		f.expect(grant+exchangeGrant+"&subject_token="+token, 401, "expired")

		f.useToken(credentialsGrant + "&client_id=bob&client_secret=p:w")
		f.expect(load, 403, "")
		f.password = "changed"
		f.expect(load, 401, "authentication failed")
	})
}

func TestATokenCannotRenewItselfForEver(t *testing.T) {
	for _, renewal := range []string{credentialsGrant, exchangeGrant} {
		inFixture(t, func(f *fixture) {
			for began := time.Now(); time.Since(began) <= renewalPeriod; time.Sleep(tokenLifetime - time.Minute) {
				f.useToken(renewal)
			}
			f.expect(grant+renewal, 401, "too old")
			f.useToken(credentialsGrant + "&client_id=alice&client_secret=p:w")
			f.useToken(renewal)
		})
	}
}

func TestBadTokenRequestsAreRefused(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.expect(grant+"password", 400, "unsupported_grant_type")
		f.expect(grant+strings.Repeat("x", maxFormBytes), 400, "invalid_request")
		f.expect(grant+credentialsGrant+"&client_id=alice&client_secret=wrong", 401, "invalid_client")
		f.expect(grant+exchangeGrant+"&subject_token=foreign", 400, "own tokens")
		for _, token := range []string{"", "!", strings.Repeat("A", 80)} {
			f.header.Set("Authorization", "Bearer "+tokenPrefix+token)
			f.expect(load, 401, "invalid")
		}
		clear(f.header)
		f.expect(grant+credentialsGrant, 401, "client_id")
	})
}
