package access

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/team"
	"ottla/internal/meta/trash"
	"ottla/log/batch"
	"ottla/protocol"
)

func topicResource(name string) *protocol.Resource {
	return &protocol.Resource{Type: protocol.ResourceTopic, Name: name}
}

func produceBytes(name string, id [16]byte, size int) *kmsg.ProduceRequest {
	b := batch.NewBuilder()
	b.Add(time.Now().UnixMilli(), nil, make([]byte, size))
	req := produceTo(name, id, nil)
	req.Acks, req.Topics[0].Partitions[0].Records = -1, b.Build(nil)
	return req
}

func setConfig(of kmsg.ConfigResourceType, resource, name, value string) *kmsg.IncrementalAlterConfigsRequest {
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: of, ResourceName: resource,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
}

func deleteTopic(name string) *kmsg.DeleteTopicsRequest {
	return &kmsg.DeleteTopicsRequest{TopicNames: []string{name}, TimeoutMillis: timeoutMs}
}

func trimTopic(name string, before int64) *kmsg.DeleteRecordsRequest {
	return &kmsg.DeleteRecordsRequest{TimeoutMillis: timeoutMs, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: before}}}}}
}

func growTopic(name string, count int32) *kmsg.CreatePartitionsRequest {
	return &kmsg.CreatePartitionsRequest{TimeoutMillis: timeoutMs,
		Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: count}}}
}

func wantViolation(t *testing.T, resp kmsg.Response, text string) {
	t.Helper()
	got := Inspect(resp)
	hasText := strings.Contains(strings.Join(got.Strings, " "), text)
	if !slices.Contains(got.Codes, kerr.PolicyViolation.Code) || !hasText {
		t.Errorf("got the codes %v and %q, want POLICY_VIOLATION and %q", got.Codes, got.Strings, text)
	}
}

func TestRulesBindEveryChangeOfATopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rules := []string{"partitions<=4", "replicas<=3", `name~pay\.[a-z]+`}
		_, admin, alice, _ := startTeams(t, 3, team.Team{Rules: rules})
		standard := func(name string, partitions int32) *kmsg.CreateTopicsRequest {
			req := createTopic(name, partitions)
			req.Topics[0].ReplicationFactor = -1
			return req
		}
		wantViolation(t, alice.Ask(7, createTopic("pay.single", 1)), "replicas>=3 (a default of team payments)")
		wantViolation(t, alice.Ask(7, standard("pay.wide", 5)), "partitions is 5, but the rule is partitions<=4")
		wantViolation(t, admin.Ask(7, standard("pay.Upper", 1)), `name~pay\.[a-z]+`)
		alice.MustSucceed(7, standard("pay.orders", 1))
		alice.MustSucceed(7, standard("dlq.pay.orders", 1))
		wantViolation(t, alice.Ask(3, growTopic("pay.orders", 5)), "partitions<=4")
		for name, value := range map[string]string{
			"ottla.durability": "memory", "min.insync.replicas": "1", "unclean.leader.election.enable": "true",
			"segment.bytes": "100", "segment.ms": "1", "max.compaction.lag.ms": "1",
		} {
			wantViolation(t, alice.Ask(1, setConfig(kmsg.ConfigResourceTypeTopic, "pay.orders", name, value)),
				name+" is "+value)
		}
		leavesBackup := standard("pay.hidden", 1)
		leavesBackup.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "ottla.backup.exclude", Value: new("true")},
		}
		wantViolation(t, alice.Ask(7, leavesBackup), "ottla.backup.exclude=false")

		admin.MustSucceed(1,
			setConfig(kmsg.ConfigResourceTypeBroker, "", "ottla.topic.rules", "retention.ms<=1000;replicas>=2"))
		wantViolation(t, admin.Ask(7, standard("plain", 1)),
			"retention.ms is 604800000, but the rule is retention.ms<=1000")
		alice.MustSucceed(1, setConfig(kmsg.ConfigResourceTypeTopic, "pay.orders", "max.message.bytes", "2000"))
		wantViolation(t, alice.Ask(1, setConfig(kmsg.ConfigResourceTypeTopic, "pay.orders", "retention.ms", "-1")),
			"ottla.topic.rules")
		wantViolation(t, admin.Ask(0, &kmsg.AlterPartitionAssignmentsRequest{
			TimeoutMillis: timeoutMs, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "pay.orders",
				Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1}}}}},
		}), "replicas>=2")
		admin.Eventually(3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "internal topics have no rules"}, nil)
	})
}

func TestATeamAtItsLimitOfPartitionsLeavesItsNeighbourAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, alice, bob := startTeams(t, 1, team.Team{MaxPartitions: 4})
		both := createTopic("pay.a", 3)
		both.Topics = append(both.Topics, createTopic("pay.b", 3).Topics...)
		wantViolation(t, alice.Ask(7, both), "has 3 partitions and the request needs 3 more")
		wantViolation(t, alice.Ask(3, growTopic("pay.a", 5)), "its limit is 4")
		CreateTopic(bob, "ship.a", 10)

		alice.MustSucceed(5, deleteTopic("pay.a"))
		id := CreateTopic(alice, "pay.b", 4)
		alice.MustSucceed(5, deleteTopic("pay.b"))
		wantViolation(t, alice.Ask(7, createTopic("pay.c", 2)), "7 partitions in the trash")
		CreateTopic(alice, "pay.c", 1)
		wantViolation(t, alice.askTrash(trash.Request{Action: trash.Restore, ID: id}), "its limit is 4")
	})
}

func TestATeamAtItsLimitOfBytesKeepsItsRecordsAndLeavesItsNeighbourAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, admin, alice, bob := startTeams(t, 3, team.Team{MaxBytes: 100_000})
		ledByFirst := func(owner *Conn, name string) [16]byte {
			req := createTopic(name, -1)
			req.Topics[0].ReplicationFactor = -1
			req.Topics[0].ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{
				{Replicas: []int32{1, 2, 3}},
			}
			return owner.MustSucceed(7, req).(*kmsg.CreateTopicsResponse).Topics[0].TopicID
		}
		ours, theirs := ledByFirst(alice, "pay.a"), ledByFirst(bob, "ship.a")
		alice.Eventually(13, produceBytes("pay.a", ours, 60_000), nil)
		time.Sleep(5 * time.Second)
		alice.MustSucceed(13, produceBytes("pay.a", ours, 60_000)) // three replicas count as one
		time.Sleep(5 * time.Second)
		wantViolation(t, alice.Ask(13, produceBytes("pay.a", ours, 1)), "Team payments has reached its limit of 100 kB")
		bob.MustSucceed(13, produceBytes("ship.a", theirs, 500_000))
		got := alice.MustSucceed(17, fetchFrom("pay.a", ours)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if got.HighWatermark != 2 || got.LogStartOffset != 0 || len(got.RecordBatches) < 60_000 {
			t.Errorf("the full team reads %d bytes of the offsets %d to %d",
				len(got.RecordBatches), got.LogStartOffset, got.HighWatermark)
		}
		time.Sleep(5 * time.Second)
		s := c.login(2, "alice").teams(team.Request{TopicsOf: "payments"}).Teams
		if len(s) != 1 || s[0].Bytes/1000 != 120 || s[0].Topics[0].WrittenMs == 0 ||
			s[0].Topics[0].ReadMs <= s[0].Topics[0].WrittenMs {
			t.Errorf("another broker shows %+v", s)
		}

		alice.MustSucceed(5, deleteTopic("pay.a"))
		again := ledByFirst(alice, "pay.b")
		time.Sleep(5 * time.Second)
		wantViolation(t, admin.Ask(13, produceBytes("pay.b", again, 1)), "purge its trash")
		wantCodes(t, "the purge", alice.askTrash(trash.Request{Action: trash.Purge, ID: ours}))
		alice.Eventually(13, produceBytes("pay.b", again, 1), nil)

		alice.MustSucceed(13, produceBytes("pay.b", again, 60_000))
		alice.MustSucceed(13, produceBytes("pay.b", again, 60_000))
		alice.MustSucceed(13, produceBytes("pay.b", again, 1))
		time.Sleep(5 * time.Second)
		wantViolation(t, alice.Ask(13, produceBytes("pay.b", again, 1)), "Trim")
		alice.MustSucceed(2, trimTopic("pay.b", 2))
		time.Sleep(5 * time.Second)
		alice.MustSucceed(13, produceBytes("pay.b", again, 100_000))
		alice.MustSucceed(2, trimTopic("pay.b", -1))
		time.Sleep(5 * time.Second)
		wantViolation(t, alice.Ask(13, produceBytes("pay.b", again, 1)), "its limit") // twice the limit is on the disk
	})
}

// All of these records would fit into one segment, which only an append to a full segment would roll.
func TestATeamThatKeepsTrimmingNeverReachesItsLimitOfBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, alice, _ := startTeams(t, 1, team.Team{MaxBytes: 4_000_000})
		id := CreateTopic(alice, "pay.a", 1)
		for offset := range int64(24) {
			alice.MustSucceed(13, produceBytes("pay.a", id, 500_000))
			alice.MustSucceed(2, trimTopic("pay.a", offset))
			time.Sleep(5 * time.Second)
		}
		last := fetchFrom("pay.a", id)
		last.Topics[0].Partitions[0].FetchOffset = 23
		got := alice.MustSucceed(17, last).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if len(got.RecordBatches) < 500_000 {
			t.Errorf("the record that was not trimmed has %d bytes", len(got.RecordBatches))
		}
	})
}

func TestATeamAtItsRatesLeavesItsNeighbourAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate, batches = 10_000, 100
		c, admin, alice, bob := startTeams(t, 1, team.Team{ProduceRate: rate, FetchRate: rate})
		ours, theirs := CreateTopic(alice, "pay.a", 1), CreateTopic(bob, "ship.a", 1)
		// Two connections of two users take turns, so only a rate of the whole team can hold them.
		move := func(name string, id [16]byte, conns ...*Conn) (writing, reading time.Duration) {
			began := time.Now()
			for i := range batches {
				conns[i%2].MustSucceed(13, produceBytes(name, id, rate))
			}
			writing, began = time.Since(began), time.Now()
			for i, offset := 0, int64(0); offset < batches; i++ {
				req := fetchFrom(name, id)
				req.Topics[0].Partitions[0].FetchOffset = offset
				if resp := conns[i%2].MustSucceed(17, req).(*kmsg.FetchResponse); len(resp.Topics) > 0 {
					offset++
				}
			}
			return writing, time.Since(began)
		}
		if writing, reading := move("pay.a", ours, alice, admin); min(writing, reading) < 75*time.Second ||
			max(writing, reading) > 125*time.Second {
			t.Errorf("100 seconds of the team's rate took %v to write and %v to read", writing, reading)
		}
		if writing, reading := move("ship.a", theirs, bob, c.login(0, Admin)); writing+reading > 5*time.Second {
			t.Errorf("the neighbour took %v to write and %v to read", writing, reading)
		}
		events := slices.DeleteFunc(c.audited(), func(e map[string]any) bool { return e["audit"] != "access" })
		if len(events) != 8 {
			t.Errorf("want one event for each user, topic and operation, got %v", events)
		}
	})
}

func TestATeamCannotUseUpTheClustersACLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, admin, alice, bob := startTeams(t, 1, team.Team{})
		admin.MustSucceed(1, setConfig(kmsg.ConfigResourceTypeBroker, "", "ottla.acls.max", "150"))
		for i := range 3 {
			alice.add(rule(allow, "pay.app", read, topic, fmt.Sprint("pay.", i)))
		}
		fourth := &kmsg.CreateACLsRequest{Creations: []ACL{rule(allow, "x", read, topic, "pay.x")}}
		wantViolation(t, alice.Ask(3, fourth), "Team payments may have 3 ACLs")
		bob.add(rule(allow, "ship.app", read, topic, "ship.a"))
	})
}
