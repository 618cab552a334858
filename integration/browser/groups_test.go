//go:build browser

package browser

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// oldRecords returns records for partition 0 that were written an hour and a half ago.
func oldRecords(n int) (records []*kgo.Record) {
	for i := range n {
		records = append(records, &kgo.Record{Value: fmt.Append(nil, i), Timestamp: time.Now().Add(-90 * time.Minute)})
	}
	return records
}

func commit(t *testing.T, cl *kgo.Client, group, topic string, offset int64) {
	t.Helper()
	offsets := kadm.OffsetsList{{Topic: topic, At: offset, LeaderEpoch: -1}}.Offsets()
	eventually(t, func() error { return kadm.NewClient(cl).CommitAllOffsets(t.Context(), group, offsets) })
}

func committed(t *testing.T, cl *kgo.Client, group, topic string) int64 {
	t.Helper()
	offsets, err := kadm.NewClient(cl).FetchOffsets(t.Context(), group)
	must(t, err)
	return offsets[topic][0].At
}

// coordinator returns the broker that coordinates a group, once it has loaded the group.
func coordinator(t *testing.T, cl *kgo.Client, group string) *kgo.Broker {
	t.Helper()
	eventually(t, func() error {
		_, err := kadm.NewClient(cl).FetchOffsets(t.Context(), group)
		return err
	})
	return cl.Broker(int(kadm.NewClient(cl).FindGroupCoordinators(t.Context(), group)[group].NodeID))
}

func TestAGroupShowsItsLagAndMembersAsText(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		const group, client = "billing " + markup, "app " + markup
		c.createTopic(t, "invoices", 2, oldRecords(10)...)
		commit(t, c.client(t), group, "invoices", 4)
		member := c.client(t, kgo.ConsumerGroup(group), kgo.ConsumeTopics("invoices"), kgo.DisableAutoCommit(),
			kgo.ClientID(client))
		b := c.visit(t)
		b.open("/console/groups")
		b.search("BILLING")
		b.await(group + " classic Stable 1 6 invoices")
		b.press(group)
		b.watch("invoices 0 4 10 6 1.5 h "+client, "Lag in time 1.5 h", "Every member has its assignment")
		b.screenshot("group-lagging")
		b.press("Members")
		b.see(client+" 127.0.0.1", "invoices 0, 1")
		b.press("Configs")
		b.see("choose their own timeouts")

		b.press("Reset offsets")
		b.press("Preview")
		b.see("1 member must rejoin")
		b.press("Cancel")
		b.press("Delete")
		b.confirm()
		b.see("stop its consumers first")

		member.Close()
		b.open("/console/group", "name", group)
		b.press("Delete")
		b.see("Delete group " + group + "?")
		b.confirm()
		b.see("Deleted group " + group)
		b.open("/console/group", "name", group)
		b.see("There is no group " + group)
	})
}

func TestAResetCommitsExactlyItsPreview(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.createTopic(t, "rewind", 1, oldRecords(10)...)
		cl := c.client(t)
		commit(t, cl, "rewinder", "rewind", 4)
		b := c.visit(t)
		b.open("/console/group/reset", "name", "rewinder")
		for _, preview := range [][3]string{
			{"start", "", "rewind 0 4 0 4 read again"},
			{"time", "2001-01-01 10:00", "rewind 0 4 0"},
			{"time", "yesterday", "not a time"},
			{"back", "3", "rewind 0 4 7 3 skipped"},
			{"offset", "11", "past the end"},
			{"end", "", "rewind 0 4 10 6 skipped"},
		} {
			b.fill("to", preview[0], "value", preview[1])
			b.press("Preview")
			b.see(preview[2])
		}
		b.screenshot("group-reset-preview")
		if got := committed(t, cl, "rewinder", "rewind"); got != 4 {
			t.Fatalf("a preview moved the offset to %d", got)
		}
		c.produce(t, "rewind", oldRecords(5)...)
		b.press("Apply these offsets")
		b.see("Reset the offsets of 1 partition", "rewind 0 10 15 5")
		if got := committed(t, cl, "rewinder", "rewind"); got != 10 {
			t.Errorf("committed %d, but the preview said 10", got)
		}
		b.see("ottla group reset-offsets rewinder --offsets rewind:0=4")
		b.screenshot("group-reset-undo")
		b.press("Undo the reset")
		b.see("rewind 0 4 15 11")
	})
}

func TestASkipShowsItsRecordAndAsksAboutEarlierOnes(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.createTopic(t, "toxic", 1, kgo.StringRecord("a"), kgo.StringRecord("<b>bad</b>"), kgo.StringRecord("c"),
			kgo.StringRecord("worse"), kgo.StringRecord("e"))
		commit(t, c.client(t), "choker", "toxic", 1)
		b := c.visit(t)
		b.open("/console/group", "name", "choker")
		b.pressInRow("toxic", "Skip")
		b.press("Show the record")
		b.see("Skip this record?", `value "<b>bad</b>"`)
		b.confirm()
		b.see("Skipped the record at offset 1", "toxic 0 2 5 3", "reset-offsets choker --offsets toxic:0=1")

		b.pressInRow("toxic", "Skip")
		b.fill("offset", "9")
		b.press("Show the record")
		b.see("no record at offset 9")
		b.fill("offset", "3")
		b.press("Show the record")
		b.see(`value "worse"`, "up to 1 earlier record from offset 2 on")
		b.fill("confirmation", "from 2")
		b.confirm()
		b.see("Skipped the records at offsets 2 to 3", "toxic 0 4 5 1")
		b.press("Undo the reset")
		b.see("toxic 0 2 5 3")
	})
}

func TestARowResetsOnlyItsPartition(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"row-a", "row-b"} {
		open.createTopic(t, topic, 2, &kgo.Record{}, &kgo.Record{Partition: 1})
		commit(t, open.client(t), "by-row", topic, 0)
	}
	b := open.visit(t)
	b.open("/console/group", "name", "by-row")
	b.pressInRow("row-b", "Reset")
	b.fill("to", "end")
	b.press("Preview")
	b.press("Apply these offsets")
	b.see("Reset the offsets of 1 partition", "row-a 0 0 1 1", "row-b 0 1 1 0", "row-b 1 – 1 1")
	b.screenshot("group-row-reset")

	readOnly := open.visitNode(t, readOnlyNode)
	readOnly.open("/console/group", "name", "by-row")
	readOnly.see("row-b 0 1 1 0")
	readOnly.seeNo("Reset")
}

// join joins a classic group. It returns when the rebalance has ended.
func join(ctx context.Context, at *kgo.Broker, group string) error {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group, req.ProtocolType, req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = group, "test", 300_000, 300_000
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "any"}}
	for {
		resp, err := req.RequestWith(ctx, at)
		if err != nil {
			return err
		}
		if resp.ErrorCode != kerr.MemberIDRequired.Code {
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		req.MemberID = resp.MemberID
	}
}

func TestAStuckRebalanceNamesTheMemberItWaitsFor(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		const slow = "slow " + markup
		must(t, join(t.Context(), coordinator(t, c.client(t, kgo.ClientID(slow)), "stuck"), "stuck"))
		second := coordinator(t, c.client(t, kgo.ClientID("prompt")), "stuck")
		waiting := make(chan error, 1)
		go func() { waiting <- join(t.Context(), second, "stuck") }()
		t.Cleanup(func() {
			if err := <-waiting; !errors.Is(err, context.Canceled) {
				t.Errorf("the rebalance has ended: %v", err)
			}
		})
		b := c.visit(t)
		b.open("/console/group", "name", "stuck")
		b.await("The rebalance is waiting for 1 of 2 members", slow+" 127.0.0.1", "Join again", "PreparingRebalance")
		b.screenshot("group-stuck")
	})
}

func TestConsumerAndStreamsGroupsShowAssignmentsAndConfigs(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.createTopic(t, "words", 2, oldRecords(3)...)
		c.run(t, "config", "set", "group/modern-streams", "streams.initial.rebalance.delay.ms=0")
		cl := c.client(t, kgo.ClientID("counter"))
		consumer := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		consumer.Group, consumer.MemberID, consumer.RebalanceTimeoutMillis = "modern-consumer", "m1", 300_000
		consumer.SubscribedTopicNames, consumer.Topics = []string{"words"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		streams := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		streams.Group, streams.MemberID, streams.RebalanceTimeoutMillis = "modern-streams", "m2", 300_000
		none := []kmsg.TaskIDs{}
		streams.ActiveTasks, streams.StandbyTasks, streams.WarmupTasks = none, none, none
		streams.ProcessID, streams.Topology = new("process"), &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{"words"}},
			},
		}
		b := c.visit(t)
		for kind, heartbeat := range map[string]kmsg.Request{"consumer": consumer, "streams": streams} {
			group := "modern-" + kind
			_, err := coordinator(t, cl, group).Request(t.Context(), heartbeat)
			must(t, err)
			b.open("/console/groups", "q", "modern-", "type", kind)
			b.see(group+" "+kind+" Stable 1 3 words", "1–1 of 1")
			b.press(group)
			b.see("words 0 – 3 3", "counter")
			b.press("Members")
			b.see("words 0, 1")
		}

		const timeout = "consumer.session.timeout.ms"
		b.open("/console/group/configs", "name", "modern-consumer")
		b.screenshot("group-configs-consumer")
		b.fill(timeout, "1")
		b.press("Save")
		b.see("INVALID_CONFIG")
		for _, value := range []string{"50000", ""} {
			b.fill(timeout, value)
			b.press("Save")
			b.see("Saved 1 config")
			if got := evaluate[string](b, `id => document.getElementById(id).value`, timeout); got != value {
				t.Errorf("saved %q, but the field holds %q", value, got)
			}
		}
	})
}

func TestGroupsArePagedAndTheSearchStaysInTheURL(t *testing.T) {
	t.Parallel()
	open.createTopic(t, "crowded", 1)
	cl := open.client(t)
	for i := range 55 {
		commit(t, cl, fmt.Sprintf("crowd-%02d", i), "crowded", 0)
	}
	b := open.visit(t)
	b.open("/console/groups", "q", "crowd-")
	b.see("crowd-49", "1–50 of 55")
	b.seeNo("crowd-50")
	b.press("Next")
	b.reload()
	b.see("crowd-54", "51–55 of 55")
	b.search("crowd-nobody")
	b.see("Nothing matches")
}

func TestGroupsFollowTheACLs(t *testing.T) {
	t.Parallel()
	secured.createTopic(t, "payroll", 1, oldRecords(3)...)
	cl := secured.client(t)
	commit(t, cl, "payroll-seen", "payroll", 1)
	commit(t, cl, "payroll-hidden", "payroll", 1)
	b := secured.visitAs(t, "auditor", "describe group/payroll-seen", "describe topic/payroll")
	b.open("/console/groups")
	b.await("payroll-seen classic No members 0 2 payroll")
	b.seeNo("payroll-hidden")
	b.open("/console/group", "name", "payroll-hidden")
	b.see("Permission denied", "GROUP_AUTHORIZATION_FAILED")

	b.open("/console/group", "name", "payroll-seen")
	b.see("payroll 0 1 3 2 – –") // the age of a record needs Read
	b.open("/console/group/reset", "name", "payroll-seen", "to", "end")
	b.press("Apply these offsets")
	b.see("Permission denied")
	if got := committed(t, cl, "payroll-seen", "payroll"); got != 1 {
		t.Errorf("a user without Read moved the offset to %d", got)
	}
}
