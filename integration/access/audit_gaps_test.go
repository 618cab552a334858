package access

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestADeniedTopicDoesNotHideTheRestOfAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		f := newFixture(c.login(0, Admin))
		f.admin.add(rule(allow, "alice", all, group, readers), rule(allow, "alice", read, topic, orders))
		c.audited()
		first := []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 0}}
		wantCodes(t, "the deletion", c.login(0, "alice").Ask(0, &kmsg.OffsetDeleteRequest{
			Group: readers, Topics: []kmsg.OffsetDeleteRequestTopic{
				{Topic: doomed, Partitions: first}, {Topic: orders, Partitions: first},
			},
		}), kerr.TopicAuthorizationFailed)
		got := brief(c.audited())
		if len(got) != 2 || !strings.Contains(got[1], "Topic="+orders) || !strings.HasSuffix(got[1], "-> OK") {
			t.Errorf("audited %q", got)
		}
	})
}

func TestTheInternalTopicsOfAStreamsGroupAreAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		f := newFixture(c.login(0, Admin))
		join := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		join.Group, join.MemberID, join.ProcessID, join.RebalanceTimeoutMillis = "app", "m", new("p"), 10_000
		join.ActiveTasks, join.StandbyTasks, join.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
		join.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
				SubtopologyID: "0", SourceTopics: []string{orders}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "app-log"}},
			}},
		}
		f.admin.Eventually(0, join, nil)
		time.Sleep(time.Second) // nothing waits for the creation
		if got := brief(c.audited()); !slices.Contains(got, "StreamsGroupHeartbeat create topic app-log automatically -> OK") {
			t.Errorf("audited %q", got)
		}
	})
}

func TestAResetIsAuditedAndAPlainCommitIsNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		f := newFixture(c.login(0, Admin))
		c.audited()
		plain := resetTo(f.ordersID, 6)
		plain.UnknownTags = kmsg.Tags{}
		f.admin.MustSucceed(10, plain)
		f.admin.MustSucceed(10, resetTo(f.ordersID, 7))
		want := "OffsetCommit reset the offsets of group " + readers + " and remove its members: " +
			orders + "-0 to 7 -> OK"
		if got := brief(c.audited()); !slices.Equal(got, []string{want}) {
			t.Errorf("audited %q", got)
		}
	})
}
