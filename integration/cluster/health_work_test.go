package cluster

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/finding"
	"ottla/log/vfs"
)

func TestADiskCanBeReplacedOnceAGrownClusterIsHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		first := c.config(0)
		first.NodeID = new(int32(1))
		c.start(0, first)
		if _, err := c.nodes[0].admin(t).CreateTopic(t.Context(), 1, -1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		c.fill(c.nodes[0], "t", 0, 10)
		c.start(1, c.config(1, c.address(0)))
		c.start(2, c.config(2, c.address(0)))
		if c.countFindings(1, finding.Growing) != 1 {
			t.Errorf("health does not report the growth:\n%s", c.health(1))
		}
		c.awaitHealthy(1)

		c.swapDisk(0, vfs.NewMem())
		replaced := c.config(0, c.address(1))
		replaced.NodeID = first.NodeID
		c.start(0, replaced)
		c.awaitHealthy(1)
		c.expect(c.nodes[1], "t", 10)
	})
}

func TestHealthReportsFailingDeadLettersUntilTheyAreWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.start(0, c.withSmallInternalTopics(0))
		n := c.nodes[0]
		n.topic(t, "jobs", 1)
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeGroupConfig, "workers",
			"errors.deadletterqueue.topic.name", "dlq.missing", "share.auto.offset.reset", "earliest")
		n.produce(t, "jobs", 0, 1)
		n.acknowledgeJobs(t, 1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })
		c.awaitHealth(0, `cannot write the dead letters of share group "workers" for jobs-0`)
		c.awaitHealth(0, "dlq.missing")
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeBroker, "",
			"errors.deadletterqueue.auto.create.topics.enable", "true")
		c.awaitHealthy(0)
	})
}
