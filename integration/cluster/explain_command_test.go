package cluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestExplainWorksThroughAnyBroker(t *testing.T) {
	t.Parallel()
	c := startCommandCluster(t)
	c.ottla("topic", "create", "t")
	first := c.nodes[0].node()
	first.produce(t, "t", 0, 3)
	c.ottla("consume", "t", "--group", "g", "--exit-at-end")
	produceIn(t, first.client(t, kgo.TransactionalID("shop"), kgo.DefaultProduceTopic("t")), 1, true, "v")

	for _, n := range c.nodes {
		stdout, stderr, err := n.run(t, "group", "explain", "g")
		if err != nil || stderr != "" {
			t.Errorf("group explain through %s: %v\n%s", n.kafka, err, stderr)
		}
		matches(t, "group explain", stdout, "The last rebalance started at .* Reason: explicit `LeaveGroup`")
		stdout, _, _ = n.run(t, "txn", "explain", "shop")
		matches(t, "txn explain", stdout, "Transactional id shop has producer id .*\n.*committed")
	}
}
