package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestExplainNamesTheStreamsMemberThatHasNotRevokedItsTasks(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "topic", "create", "words", "--partitions", "4")
	b.ottla(t, "", "config", "set", "group/app", "streams.initial.rebalance.delay.ms=0", "streams.assignment.interval.ms=0")
	client, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).FetchOffsets(t.Context(), "app"); err != nil { // waits for the coordinator
		t.Fatal(err)
	}
	for _, beat := range []struct {
		member string
		epoch  int32
	}{{"slow", 0}, {"waiting", 0}, {"slow", 2}} {
		req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		if req.Group, req.MemberID, req.MemberEpoch = "app", beat.member, beat.epoch; beat.epoch == 0 {
			req.RebalanceTimeoutMillis, req.ProcessID = 300_000, &beat.member
			req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
			req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
				Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
					{SubtopologyID: "0", SourceTopics: []string{"words"}},
				},
			}
		}
		resp, err := req.RequestWith(t.Context(), client.SeedBrokers()[0])
		if err != nil || resp.ErrorCode != 0 {
			t.Fatalf("%+v, %v", resp, err)
		}
	}
	for command, wants := range map[string][]string{
		"group explain app":            {"Reconciling", "member waiting joined", "0_2, 0_3"},
		"group describe app":           {"words", "slow"},
		"group describe app --members": {"slow", "waiting"},
	} {
		got := b.ottla(t, "", strings.Fields(command)...)
		for _, want := range wants {
			if !strings.Contains(got, want) {
				t.Errorf("%s does not show %q:\n%s", command, want, got)
			}
		}
	}
}
