package decide

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func TestTaggedReassignmentDoesNotPauseBalancing(t *testing.T) {
	for _, tagged := range []bool{false, true} {
		c := newCluster(t)
		c.run("feature ottla.metadata level=4")
		c.run("controller 9")
		c.run("register 1 incarnation=1\n  ottla.metadata min=1 max=4")
		c.run("register 2 incarnation=1\n  ottla.metadata min=1 max=4")
		c.run("create-topics\n  t assign=0:1")
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t",
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1, 2}}}}}
		if tagged {
			req.UnknownTags.Set(protocol.KeepBalancingTag, nil)
		}
		got := c.decide(req)
		if !strings.Contains(got, "adding={ids=[2]}") || strings.Contains(got, notBefore) == tagged {
			t.Errorf("tagged %t:\n%s", tagged, got)
		}
	}
}
