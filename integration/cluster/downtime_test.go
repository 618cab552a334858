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
		properties := map[string]string{"log.retention.minutes": "50", "ottla.trash.ms": "3000000"}
		n := startBubbleNode(t, disk, properties)
		for _, topic := range []string{"t", "deleted"} {
			n.topic(t, topic, 1)
			n.put(t, topic, "k=v")
		}
		admin := n.admin(t)
		_, err := admin.DeleteTopic(t.Context(), "deleted")
		admin.Close()
		same(t, "the deletion", err, nil)
		closeNode(t, n.Node)
		time.Sleep(3 * time.Hour)

		n = startBubbleNode(t, disk, properties)
		for expired := range 2 { // half an hour of the downtime counts
			time.Sleep(15 * time.Minute)
			n.wantStart(t, "t", int64(expired))
			trash, err := trashadmin.List(t.Context(), n.client(t))
			same(t, "the listing", err, nil)
			same(t, "topics in the trash", len(trash.Topics), 1-expired)
		}
	})
}
