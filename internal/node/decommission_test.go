package node

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/meta/finding"
)

func TestADecommissionInTwoStepsTakesTheSameIDsTwice(t *testing.T) {
	withStopTest(t, 3, func(c stopTest) {
		decommission := func(noWait bool) {
			removal := clusteradmin.Removal{
				Nodes: []int32{4, 5}, NoWaitForStop: noWait, Progress: func(clusteradmin.DecommissionProgress) {},
			}
			c.check(c.withClient(func(cl *kgo.Client) error { return removal.Run(c.Context(), cl) }))
		}
		wantUnfinished := func(want int) {
			c.Helper()
			time.Sleep(time.Second)
			findings, err := clusteradmin.CheckHealth(c.Context(),
				admin.Seeds{Addresses: []string{lagHost(0) + ":9092"}, Options: []kgo.Opt{kgo.Dialer(c.network.Dial)}})
			c.check(err)
			got := 0
			for _, f := range findings {
				if f.Kind == finding.Decommissioned {
					got++
				}
			}
			if got != want {
				c.Errorf("want %d unfinished decommissions: %v", want, findings)
			}
		}
		c.startAs(3, bothRoles)
		c.startAs(4, bothRoles)
		mustClose(c, c.nodes[3]) // one node is down from the start
		decommission(true)
		wantUnfinished(2)

		c.check(c.withClient(func(cl *kgo.Client) error { return clusteradmin.Unregister(c.Context(), cl, 4) }))
		wantUnfinished(2)

		mustClose(c, c.nodes[4])
		decommission(false)
		wantUnfinished(0)
	})
}
