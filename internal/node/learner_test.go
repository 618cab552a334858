package node

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
)

func TestAControllerOnlyLearnerIsListedAsANode(t *testing.T) {
	withStopTest(t, 3, func(c stopTest) {
		c.startAs(3, "controller")
		time.Sleep(time.Second)
		c.check(c.withClient(func(cl *kgo.Client) error {
			nodes, err := clusteradmin.DescribeNodes(c.Context(), cl, admin.Outage{})
			if len(nodes) != 4 || nodes[3].Roles != "controller" || nodes[3].Voter {
				c.Errorf("got %d nodes, want three voters and a learner", len(nodes))
			}
			return err
		}))
	})
}
