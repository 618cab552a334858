//go:build browser

package browser

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheMatchesOfASearchAreCopiedOnce(t *testing.T) {
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.createTopic(t, "refunds", 1,
			kgo.StringRecord(`{"n":1}`), kgo.StringRecord(`{"n":2}`), kgo.StringRecord(`{"n":3}`))
		b := c.visit(t)
		b.find("refunds", "where", "value.n > 1")
		b.press("Copy to a topic")
		b.see("where: value.n > 1")
		b.fill("target", "refunds-found")
		b.doubleClick("Copy records")
		b.await("Copied 2 records from refunds to refunds-found.")
		b.fill("target", "refunds-found")
		b.press("Copy records")
		b.await("Nothing was copied", "has finished, with 2 records")
		if got := c.run(t, "consume", "refunds-found", "-e"); strings.TrimSpace(got) != "{\"n\":2}\n{\"n\":3}" {
			t.Errorf("the copy has %q", got)
		}
	})
}
