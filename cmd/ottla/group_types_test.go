package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestGroupCommandsShowAConsumerGroup(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "topic", "create", "t", "-p", "1")
	b.ottla(t, "a\nb\nc\n", "produce", "t")
	b.ottla(t, "", "consume", "t", "-g", "g", "-c", "1") // leaves an empty classic group with an offset
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	beat := func(req *kmsg.ConsumerGroupHeartbeatRequest) int32 {
		req.Group, req.MemberID, req.RebalanceTimeoutMillis = "g", "m1", 600_000
		resp, err := req.RequestWith(t.Context(), cl)
		if err != nil || resp.ErrorCode != 0 {
			t.Fatalf("heartbeat: %v %+v", err, resp)
		}
		return resp.MemberEpoch
	}
	shows := func(command, pattern string) {
		t.Helper()
		if out := b.ottla(t, "", strings.Fields("group "+command)...); !regexp.MustCompile(pattern).MatchString(out) {
			t.Errorf("%s does not show %s:\n%s", command, pattern, out)
		}
	}
	epoch := beat(&kmsg.ConsumerGroupHeartbeatRequest{
		SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	})
	shows("list --type consumer", `g +Stable +consumer +\d+ +consumer`)
	shows("describe g", `g +t +0 +1 +3 +2 +\S+ +m1 `)
	shows("describe g --members", `g +m1 .* 1\n`)
	shows("explain g", `Members of this consumer group in epoch 2:\n  m1, `)
	shows("reset-offsets g --to start --dry-run", `t +0 +1 +0`)
	b.failsWith(t, "group delete g", "active members")
	beat(&kmsg.ConsumerGroupHeartbeatRequest{MemberEpoch: epoch, SubscribedTopicNames: []string{}})
	shows("explain g", `waiting for 1 of 1 member:\n  m1, .*\n    has not yet revoked t-0, since \d{4}-`)
	beat(&kmsg.ConsumerGroupHeartbeatRequest{MemberEpoch: -1})
	shows("reset-offsets g --to end", `t +0 +1 +3`)
	b.ottla(t, "", "group", "delete", "g")
	if out := b.ottla(t, "", "group", "list"); strings.Contains(out, "consumer") {
		t.Errorf("after delete:\n%s", out)
	}
}
