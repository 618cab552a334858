//go:build browser

package browser

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Each of the two clusters mirrors a topic of the other.
func TestAMirrorIsFollowedToItsPromotion(t *testing.T) {
	eachCluster(t, func(t *testing.T, c *cluster) {
		source, login := secured, []string{"--from-config", secured.securityFile("admin.properties")}
		if c.secured {
			source, login = open, nil
		}
		topic, group := "from-"+source.name, "reader-of-"+source.name
		source.createTopic(t, topic, 2, kgo.StringRecord("a"), kgo.StringRecord("b"))
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, 1, -1)
		must(t, kadm.NewClient(source.client(t)).CommitAllOffsets(t.Context(), group, offsets))

		b := c.visit(t)
		b.open("/console/mirrors")
		b.see("No mirrors", "ottla mirror create")
		create := []string{"mirror", "create", "old", "--from", source.nodes[0].Address,
			"--topics", topic, "--skip-acls"}
		c.run(t, append(create, login...)...)
		defer c.run(t, "mirror", "delete", "old")
		c.run(t, "mirror", "status", "old", "--wait", patience.String())
		b.await("old "+source.nodes[0].Address+" Mirroring 1 0", "Caught up")
		b.screenshot("mirrors-listed")
		b.open("/console/topics", "q", topic)
		b.await(topic + " Mirrored")
		b.open("/console/mirrors")
		b.press("old")
		b.await(topic+" Mirroring 2 0", group+" Copied", "ottla mirror forward old")
		b.seeNo(secured.adminPassword)
		b.search("reader")
		b.see("No topic matches", group)
		b.press(group)
		b.press(topic)
		b.see("producers are refused here")
		b.seeNo("Add partitions")
		b.screenshot("topic-mirrored")
		topicPage := b.location()
		b.press("Produce")
		b.press("Produce")
		b.see("read-only copy that mirror old keeps", "ottla mirror promote old "+topic)
		b.screenshot("produce-mirrored")
		b.open(topicPage)
		b.press("The page of mirror old")

		if c.secured {
			outsider := c.visitAs(t, "mirror-watcher", "describe cluster")
			outsider.open("/console/mirror", "name", "old")
			outsider.await("No topics")
			outsider.seeNo(group)
		}
		c.run(t, "mirror", "promote", "old")
		b.watch(topic+" Promoted 2", "ottla mirror delete old")
		b.open("/console/mirror", "name", "other")
		b.see("Not found")
	})
}
