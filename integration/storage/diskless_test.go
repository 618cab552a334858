//go:build storage

package storage

import (
	"fmt"
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
	"ottla/internal/storage/diskless/shared"
)

const diskless = "diskless.enable=true"

func TestDisklessCases(t *testing.T) {
	runCases(t, []testCase{
		{"racks", switchUnderKills},
		{"store-down", func(t *testing.T, c *cluster) { refuseWritesInAnOutage(t, c, c.proxy.Refuse) }},
		{"store-stalled", func(t *testing.T, c *cluster) { refuseWritesInAnOutage(t, c, c.proxy.Stall) }},
		{"restore", restoreFromSharedObjects},
	})
}

// formRacks starts a node in each of three racks. They upload and sweep far more often than by default.
func (c *cluster) formRacks() {
	c.t.Helper()
	maps.Copy(c.settings, map[string]string{"ottla.diskless.linger.ms": "40", "ottla.diskless.sweep.interval.ms": "1000"})
	c.racks = true
	c.form(3)
}

func rackOf(n *process.Node) string { return fmt.Sprint("rack", n.NodeID) }

// clientIDOf is that of a client in the node's rack.
func clientIDOf(n *process.Node) string { return "suite,diskless_az=" + rackOf(n) }

func zoneOf(n *process.Node) kgo.Opt { return kgo.ClientID(clientIDOf(n)) }

func (c *cluster) setDiskless(enable bool, topics ...string) {
	c.t.Helper()
	for _, topic := range topics {
		c.Ottla("config", "set", "topic/"+topic, fmt.Sprint("diskless.enable=", enable))
	}
}

// awaitSweep waits until the store has shared objects, and then until one of those has been deleted.
func (c *cluster) awaitSweep() {
	c.t.Helper()
	var before map[string]int64
	await(c.t, func() error {
		before = c.objects(shared.KeyPrefix)
		return atLeast("shared objects", int64(len(before)), 1)
	})
	await(c.t, func() error {
		left := c.objects(shared.KeyPrefix)
		for key := range before {
			if _, ok := left[key]; !ok {
				return nil
			}
		}
		return fmt.Errorf("none of %d shared objects has been deleted", len(before))
	})
}
