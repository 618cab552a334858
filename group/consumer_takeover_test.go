package group

import "testing"

func TestMemberThatTakesOverAnInstanceLeavesNoPartitionUnassigned(t *testing.T) {
	b := newConsumerBench(t)
	b.cluster.set("t", 1)
	b.cluster.set("u", 1)
	static := func(req *heartbeatRequest) *heartbeatRequest {
		req.InstanceID = new("i")
		return req
	}
	b.want(b.beat(static(consumerJoinOf("a", "t", "u"))), "2 [t0 u0]")
	b.pass(1)
	b.want(b.beat(consumerJoinOf("b", "t", "u")), "3 []")
	b.want(b.beat(static(beatOf("a", -2))), "-2")
	b.pass(1)
	b.want(b.beat(static(consumerJoinOf("b", "t", "u"))), "4 [t0 u0]")
}
