package cluster

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/log/vfs"
	"ottla/protocol"
)

// controllersAndABroker is three controller-only nodes on hosts 0 to 2, a broker on host 3, and a
// spare host.
func controllersAndABroker(t *testing.T) *cluster {
	c := newCluster(t, 5)
	c.start(0, c.as("controller", 0))
	c.start(1, c.as("controller", 1, c.address(0)))
	c.start(2, c.as("controller", 2, c.address(0)))
	c.start(3, c.as("broker", 3, c.address(0)))
	c.awaitQuorum(3, []int32{1, 2, 3}, []int32{4})
	time.Sleep(5 * time.Second) // every node has the last record on its disk
	return c
}

func (c *cluster) metadataHighWatermark(through int) int64 {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: protocol.MetadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}
	return c.nodes[through].ask(c.t, req, 2).(*kmsg.DescribeQuorumResponse).Topics[0].Partitions[0].HighWatermark
}

// A controller-only node has no broker session that would keep a second process out.
func TestACopyOfARunningControllerDoesNotTakeItsAddress(t *testing.T) {
	for original := range 3 { // the first one leads
		synctest.Test(t, func(t *testing.T) {
			c := controllersAndABroker(t)
			c.disks[4] = c.disks[original].(*vfs.Mem).CrashClone(nil, 0)
			before := c.metadataHighWatermark(3)
			config := c.as("controller", 4)
			config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
				if address == c.address(original) {
					time.Sleep(1500 * time.Millisecond) // the first search is due before the original answers
				}
				return c.network.Host(c.host(4))(ctx, network, address)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			n, err := ottla.Start(ctx, config)
			if err == nil {
				closeNode(t, n)
			}
			want := fmt.Sprintf("another process runs as node %d at %s", original+1, c.address(original))
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("starting the copy returned %v, want %q", err, want)
			}
			if records := c.metadataHighWatermark(3) - before; records != 0 {
				t.Errorf("the copy of node %d caused %d metadata records", original+1, records)
			}
			c.nodes[3].topic(t, "after", 1)
		})
	}
}

// The registered address still leads to the node, which must not take itself for another process.
func TestAControllerThatReachesItselfAtItsOldAddressStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := controllersAndABroker(t)
		c.relocate(2, 4)
		config := c.as("controller", 4)
		config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == c.address(2) {
				address = c.address(4)
			}
			return c.network.Host(c.host(4))(ctx, network, address)
		}
		c.start(4, config)
		closeNode(t, c.nodes[0].Node) // the quorum needs the moved node
		c.nodes[3].topic(t, "after", 1)
	})
}
