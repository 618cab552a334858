//go:build browser

package browser

import "testing"

func TestADeletedTopicIsRestoredAndPurged(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.createTopic(t, "mistaken", 1, oldRecords(3)...)
		b := c.visit(t)
		b.open("/console/topic", "name", "mistaken")
		b.press("Delete")
		b.see("The trash keeps it for up to 1d")
		b.confirm()
		b.see("You can restore it from the trash")
		b.press("Trash")
		b.pressInRow("mistaken", "Restore")
		b.fill("as", "regained", "retention", "7")
		b.press("Restore topic")
		b.see("invalid retention")
		b.fill("retention", "")
		b.press("Restore topic")
		b.see("Restored topic regained")
		b.await("Records 3")

		b.press("Delete")
		b.confirm()
		b.press("Trash")
		b.pressInRow("regained", "Purge")
		b.confirm()
		b.see("Purged topic regained")

		c.createTopic(t, "erased", 1)
		b.open("/console/topic", "name", "erased")
		b.press("Delete")
		b.fill("option", "1")
		b.confirm()
		b.see("it is not in the trash")
		b.press("Trash")
		b.seeNo("mistaken", "regained", "erased")
	})
}
