package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestGroupCommandsShowAShareGroup(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "topic", "create", "jobs", "--partitions", "1")
	b.ottla(t, "a\nb\nc\n", "produce", "jobs")
	client, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	adm := kadm.NewClient(client)
	if _, err := adm.FetchOffsets(t.Context(), "workers"); err != nil { // waits for the coordinator
		t.Fatal(err)
	}
	var starts kadm.Offsets
	starts.AddOffset("jobs", 0, 1, -1)
	if altered, err := adm.AlterShareGroupOffsets(t.Context(), "workers", starts); err != nil || altered.Error() != nil {
		t.Fatalf("%+v, %v", altered, err)
	}
	join := &kmsg.ShareGroupHeartbeatRequest{GroupID: "workers", MemberID: "m1", SubscribedTopicNames: []string{"jobs"}}
	if resp, err := join.RequestWith(t.Context(), client.SeedBrokers()[0]); err != nil || resp.ErrorCode != 0 {
		t.Fatalf("%+v, %v", resp, err)
	}
	for command, want := range map[string]string{
		"group list --type share": `workers +Stable +share`,
		"group describe workers":  `jobs +0 +1 +3 +2 `,
		"group explain workers":   `(?s)share group in epoch 2.*member m1 joined.*The lag is 2 records`,
	} {
		if got := b.ottla(t, "", strings.Fields(command)...); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s does not show %q:\n%s", command, want, got)
		}
	}
}
