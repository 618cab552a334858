package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/admin/trashadmin"
	"ottla/log/vfs"
)

func TestAClockThatGainsHoursWhileTheNodeIsDownExpiresNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		properties := map[string]string{"log.retention.minutes": "80", "ottla.trash.ms": "4800000"}
		n := startBubbleNode(t, disk, properties)
		admin := n.admin(t)
		n.topic(t, "t", 1)
		n.put(t, "t", "k=v")
		for _, topic := range []string{"older", "younger"} {
			n.topic(t, topic, 1)
			_, err := admin.DeleteTopic(t.Context(), topic)
			same(t, "the deletion", err, nil)
			time.Sleep(21 * time.Minute)
		}
		admin.Close()
		closeNode(t, n.Node)
		time.Sleep(3 * time.Hour)

		n = startBubbleNode(t, disk, properties)
		// The node's last note is from its 40th minute, and half an hour after that counts.
		for _, after := range []struct {
			minutes      time.Duration
			start, trash int
		}{{8, 0, 2}, {9, 1, 1}, {15, 1, 0}} {
			time.Sleep(after.minutes * time.Minute)
			n.wantStart(t, "t", int64(after.start))
			trash, err := trashadmin.List(t.Context(), n.client(t))
			same(t, "the listing", err, nil)
			same(t, "topics in the trash", len(trash.Topics), after.trash)
		}
	})
}
