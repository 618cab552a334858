package cluster

import (
	"testing"

	launch "ottla/integration/process"
)

// The process of the controller that leads is killed: brokers go on, and have topics created by the next one. A broker that is killed finds them again.
func TestBrokersOutliveAKilledController(t *testing.T) {
	var data []string
	var running []*process
	start := func(roles string, more ...string) {
		data = append(data, t.TempDir())
		running = append(running, serve(t, data[len(data)-1], append(more, "--set", "process.roles="+roles)...))
	}
	start("controller")
	join := launch.JoinArgs(running[0].kafka, data[0])
	for _, roles := range []string{"controller", "controller", "broker", "broker"} {
		start(roles, join...)
	}
	brokers := running[3:]
	c := &cluster{t: t, nodes: []*node{brokers[0].node(), brokers[1].node()}}
	eventually(t, "three controllers vote", func() (any, bool) {
		_, voters, observers := c.quorum(0)
		return voters, len(voters) == 3 && len(observers) == 2
	})
	c.nodes[0].topic(t, "before", 4)
	c.useTopic(0, 1, "before", 40, 40)

	leader, _, _ := c.quorum(0)
	running[leader-1].Kill()
	c.nodes[1].topic(t, "after", 4)
	c.useTopic(1, 0, "after", 40, 40)

	brokers[1].Kill()
	c.nodes[1] = serve(t, data[4], "--set", "process.roles=broker").node()
	c.useTopic(1, 0, "before", 10, 50)
	c.useTopic(0, 1, "after", 10, 50)
}
