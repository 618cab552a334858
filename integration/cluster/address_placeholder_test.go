package cluster

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"ottla"
)

// The first node to return reaches nobody, so it cannot learn its address. The others have not
// moved and do not probe it, and the quorum forms before its next search.
func TestANodeOnAllInterfacesThatRestartsFirstDoesNotKeepLocalhost(t *testing.T) {
	for first := range 3 {
		synctest.Test(t, func(t *testing.T) {
			c := movingCluster(t)
			configs := map[int]ottla.Config{}
			for i := range 3 {
				closeNode(t, c.nodes[i].Node)
				config := c.config(i)
				config.ListenFunc = func(context.Context, string, string) (net.Listener, error) {
					if i != first {
						time.Sleep(21 * time.Second)
						return c.network.Listen(c.address(i))
					}
					l, err := c.network.Listen(c.address(i))
					return allInterfaces{l}, err
				}
				configs[i] = config
			}
			c.startAll(0, configs)
			c.expectBrokersAt(0, 1, 2)
		})
	}
}
