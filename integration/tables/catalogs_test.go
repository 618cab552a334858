//go:build tables

package tables

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/lake"
)

func readWithoutACatalog(t *testing.T, c *cluster) {
	c.form(1)
	c.create("t", 2, keyValueMode, keepForever)
	for i := range 2 {
		c.produce(c.client(), batch("t", 2, 10, "plain", day(i))...)
		c.flush("t")
	}
	q, want := c.query(c.awaitRows(catalogOf(c.Nodes[0]), "ottla.t", 40).Location), rowsOf(c.consume("t"))
	c.Nodes[0].Kill()
	q.Catalog = nil
	c.expect(q, want)
}

func readWithALogin(t *testing.T, c *cluster) {
	maps.Copy(c.settings, map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":           "User:ANONYMOUS", "sasl.enabled.mechanisms": "SCRAM-SHA-256",
		"ottla.http.security": "on", "ottla.http.plaintext.login": "true",
	})
	c.form(1)
	users, err := kadm.NewClient(c.client()).AlterUserSCRAMs(patient(t), nil, []kadm.UpsertSCRAM{
		{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"},
		{User: "bob", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"},
	})
	need(t, errors.Join(err, users.Error()))
	c.Ottla("acl", "allow", "alice", "read", "topic/t")
	c.Ottla("acl", "allow", "bob", "write", "topic/t")
	c.create("t", 1, keyValueMode, keepForever)
	c.produce(c.client(), batch("t", 1, 10, "plain", day(0))...)
	c.flush("t")

	q := c.query("ottla.t")
	c.expectRefusal(q, "401|authorized")
	q.Catalog["credential"] = "alice:secret"
	c.expect(q, rowsOf(c.consume("t")))
	q.Catalog["credential"] = "bob:secret"
	c.expectRefusal(q, "403|Forbidden")
	q.Catalog["credential"] = "alice:mistyped"
	c.expectRefusal(q, "401|invalid_client")
}

func (c *cluster) expectRefusal(q lake.Query, pattern string) {
	c.t.Helper()
	for _, reader := range c.readers {
		err := reader.Call(q, new(lake.Result))
		if err == nil || !regexp.MustCompile(pattern).MatchString(err.Error()) {
			c.t.Errorf("%s with %v: got %v, want %s", reader.Name, q.Catalog, err, pattern)
		}
	}
}

func readThroughAnExternalCatalog(t *testing.T, c *cluster) {
	external := c.store.Catalog(t)
	c.settings["ottla.iceberg.catalog.url"] = external
	c.settings["ottla.iceberg.snapshots.max"] = "2"
	c.form(1)
	c.create("events", 2, keyValueMode, keepForever)
	for i := range 4 {
		c.produce(c.client(), batch("events", 2, 10, "plain", day(i))...)
		c.awaitRows(external, "ottla.events", 20*(i+1))
	}
	for i, by := range []string{"hour", "none", "partition", "day"} {
		c.Ottla("topic", "alter", "events", "--set", "ottla.iceberg.partition.by="+by)
		c.produce(c.client(), batch("events", 2, 10, "plain", day(i))...)
		c.flush("events")
	}
	records := c.expectTopic("events")
	location := c.awaitRows(catalogOf(c.Nodes[0]), "ottla.events", 0).Location
	if got := c.awaitRows(external, "ottla.events", 0).Location; got != location {
		t.Errorf("the copy is at %s, want %s", got, location)
	}
	byLocation := c.query(location)
	byLocation.Catalog = nil
	c.expect(byLocation, rowsOf(records))

	c.create("visits", 1, schemaMode, "ottla.iceberg.partition.by=page") // a column that the first schema lacks
	for i, page := range []string{`"home"`, `"cart"`} {
		c.produce(c.client(), &kgo.Record{Topic: "visits", Value: fmt.Appendf(nil, visit, "int32", i, page, true, 0)})
		c.flush("visits")
	}
	c.expectOffsets("ottla.visits", "page = 'cart'", 2, func(offset int) bool { return offset == 1 })

	c.create("amounts", 1, jsonMode)
	for _, amount := range []string{"10", "9.5"} { // the column gets a new id
		c.produce(c.client(), &kgo.Record{Topic: "amounts", Value: []byte(`{"amount":` + amount + `}`)})
		c.flush("amounts")
	}
	c.expectOffsets("ottla.amounts", "amount > 9", 2, func(int) bool { return true })

	c.create("latest", 1, keyValueMode, keepForever, "ottla.iceberg.upsert=true")
	for _, keys := range []int{20_000, 10} {
		c.produce(c.client(), batch("latest", 1, keys, "plain", day(0))...)
		c.flush("latest")
	}
	c.awaitRows(external, "ottla.latest", 20_010) // so the replaced rows are still in their file
	c.expectOffsets("ottla.latest", "", 20_010, func(offset int) bool { return offset >= 10 })
	c.Ottla("storage", "verify", "--deep")
	c.newHistory("AVRO", "changes").showSchemaChanges()
}
