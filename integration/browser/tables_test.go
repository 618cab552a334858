//go:build browser

package browser

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestATableIsCreatedAndOutlivesItsTopic(t *testing.T) {
	eachCluster(t, func(t *testing.T, c *cluster) {
		b := c.visit(t)
		b.open("/console/topics/new")
		b.fill("name", "analyzed", "ottla.iceberg.mode", "key_value")
		b.press("Create topic")
		c.run(t, "storage", "flush", "analyzed")
		b.press("Table")
		b.await("key_value", `lake.ottla."analyzed"`, "/tables/analyzed")
		b.open("/console/storage")
		b.await("analyzed key_value ok 0 0")
		b.press("analyzed")
		b.press("Delete")
		b.see("removes none of its rows")
		b.confirm()
		b.open("/console/storage")
		b.await("analyzed disabled topic deleted")
		c.run(t, "table", "drop", "analyzed", "--yes")
	})
}

func TestASchemaIsProposedForPlainJSONAndRegistered(t *testing.T) {
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.createTopic(t, "sampled", 1, kgo.StringRecord(`{"visitor":"ada","clicks":3}`))
		b := c.visit(t)
		b.open("/console/topic/table", "name", "sampled")
		b.press("Propose a schema")
		b.press("Register")
		b.see("registered as version 1", "sampled-value", `"visitor"`, `"clicks"`)
		b.open("/console/topic/table", "name", "sampled")
		b.seeNo("has no schema")
	})
}
