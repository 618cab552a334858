package cluster

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/storage/status"
)

// Each partition gets one batch per shared object, which is the worst case for replication.
func TestZoneClientsSendOnlyPointersBetweenZones(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, rounds, size = 96, 4, 16 << 10
		r := newZoneRig(t, partitions,
			"replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
		r.network.SetLatency(time.Millisecond)
		producer, consumer := r.clientIn(0), r.clientIn(1, kgo.ConsumeTopics("t"), kgo.Rack("zone2"))
		round := func(value []byte) (delay time.Duration) {
			var records []*kgo.Record
			for p := range int32(partitions) {
				records = append(records, &kgo.Record{Partition: p, Value: value})
			}
			r.check(producer.ProduceSync(t.Context(), records...).FirstErr())
			acknowledged := time.Now()
			r.poll(consumer, partitions)
			return time.Since(acknowledged)
		}
		round(nil)
		time.Sleep(3 * time.Second) // until the partitions are claimed
		r.crossed.Store(0)
		for range rounds {
			if delay := round(make([]byte, size)); delay > 50*time.Millisecond {
				t.Errorf("the records arrived %v after their acknowledgement", delay)
			}
		}
		percent := 100 * float64(r.crossed.Load()) / (partitions * rounds * size)
		if t.Logf("%.2f %% of the bytes crossed zones", percent); percent > 3 {
			t.Fail()
		}
	})
}

func TestZoneReplicaAnswersLikeTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newZoneRig(t, 1, "allow.everyone.if.no.acl.found", "true",
			"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
		r.writeValues("t", 0, "a", "b")
		time.Sleep(time.Second)
		between := time.Now().UnixMilli()
		r.writeValues("t", 0, "c")
		list := func(timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
			req := &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
				{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp}}},
			}}
			return r.askIn(r.follower, req, 7).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		}
		epochEnd := func() kmsg.OffsetForLeaderEpochResponseTopicPartition {
			req := &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
				{Topic: "t", Partitions: make([]kmsg.OffsetForLeaderEpochRequestTopicPartition, 1)},
			}}
			return r.askIn(r.follower, req, 4).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]
		}
		deleteTwo := func() kmsg.DeleteRecordsResponseTopicPartition {
			req := &kmsg.DeleteRecordsRequest{TimeoutMillis: 5000, Topics: []kmsg.DeleteRecordsRequestTopic{
				{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}}},
			}}
			return r.askIn(r.follower, req, 2).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0]
		}
		r.askIn(r.follower, &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{
			{ProducerID: 77, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}}},
		}}, 1)
		got := []int64{
			list(-1).Offset, list(between).Offset, epochEnd().EndOffset, deleteTwo().LowWatermark, list(-2).Offset,
		}
		if want := []int64{4, 2, 4, 2, 2}; !slices.Equal(got, want) {
			t.Errorf("offsets %v, want %v", got, want)
		}
		if p := r.fetchIn(r.follower, 4, 2, -1); len(p.RecordBatches) == 0 {
			t.Errorf("an old consumer got %+v", p)
		}
		r.expectCode(r.fetchIn(r.follower, 12, 0, -1).ErrorCode, kerr.OffsetOutOfRange)
		r.expectCode(r.fetchIn(r.follower, 12, 5, -1).ErrorCode, kerr.OffsetOutOfRange)
		if p := r.fetchIn(r.follower, 12, 5, 0); p.DivergingEpoch.EndOffset != 4 {
			t.Errorf("a diverging consumer got %+v", p)
		}

		join := &kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: "m", SubscribedTopicNames: []string{"t"}}
		refusal := r.askIn(0, join, 1).(*kmsg.ShareGroupHeartbeatResponse)
		if r.expectCode(refusal.ErrorCode, kerr.InvalidRequest); !strings.Contains(*refusal.ErrorMessage, "Remove") {
			t.Error(*refusal.ErrorMessage)
		}

		shared := r.askIn(r.leader, &kmsg.ShareFetchRequest{
			GroupID: new("q"), MemberID: new("AAAAAAAAAAAAAAAAAAAAAg"), MaxBytes: 1, MaxRecords: 1, BatchSize: 1,
			Topics: []kmsg.ShareFetchRequestTopic{
				{TopicID: r.describeIn(0).TopicID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)},
			},
		}, 1).(*kmsg.ShareFetchResponse)
		r.expectCode(shared.ErrorCode, nil)
		r.expectCode(shared.Topics[0].Partitions[0].ErrorCode, kerr.InvalidRequest)
		if p := r.describeIn(r.follower).Partitions[0]; int(p.LeaderID-1) != r.follower {
			t.Errorf("node %d describes %+v", r.follower+1, p)
		}

		_, err := r.all.admin(t).CreateACLs(t.Context(), kadm.NewACLs().Topics("t").Clusters().
			ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:other").Operations(kadm.OpAll))
		r.check(err)
		time.Sleep(time.Second)
		for _, code := range []int16{list(-1).ErrorCode, epochEnd().ErrorCode, deleteTwo().ErrorCode} {
			r.expectCode(code, kerr.TopicAuthorizationFailed)
		}
		r.expectCode(r.fetchIn(r.follower, 12, 2, -1).ErrorCode, kerr.TopicAuthorizationFailed)
	})
}

func TestZoneClientsMoveWithTheISRAndTheSetting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newZoneRig(t, 1, "auto.leader.rebalance.enable", "false")
		expect := func(node int, epoch int32, inSync int) {
			t.Helper()
			p := r.partition(inZone(r.follower))
			if int(p.Leader-1) != node || p.LeaderEpoch != epoch || len(p.ISR) != inSync {
				t.Fatalf("%+v, want node %d in epoch %d and %d in sync", p, node+1, epoch, inSync)
			}
		}
		expect(r.follower, 0, 3)
		if p := r.partition(inZone(9)); int(p.Leader-1) != r.leader {
			t.Fatalf("an unknown rack got %+v", p)
		}
		consumer, producer := r.clientIn(r.follower, kgo.ConsumeTopics("t")), r.clientIn(r.leader,
			kgo.DisableIdempotentWrite(), kgo.ProduceRequestTimeout(time.Minute)) // a retry would show as a duplicate
		passOn := func(offset int64) {
			t.Helper()
			r.check(producer.ProduceSync(t.Context(), &kgo.Record{}).FirstErr())
			if got := r.poll(consumer, 1); len(got) != 1 || got[0].Offset != offset {
				t.Fatalf("%d records from offset %d, want one at %d", len(got), got[0].Offset, offset)
			}
		}
		passOn(0)

		r.isolate(r.follower)
		passOn(1) // waits until the ISR has shrunk
		expect(r.leader, 1, 2)
		r.expectCode(r.fetchIn(r.follower, 12, 2, -1).ErrorCode, kerr.NotLeaderForPartition)
		r.expectCode(r.fetchIn(r.follower, 12, 2, 1).ErrorCode, kerr.NotLeaderForPartition)
		r.heal()
		time.Sleep(time.Minute)
		expect(r.follower, 2, 3)
		passOn(2)

		r.setDiskless("t", false)
		passOn(3)
		expect(r.leader, 3, 3)
		r.expectCode(r.fetchIn(r.follower, 11, 0, -1).ErrorCode, kerr.NotLeaderForPartition)
		r.setDiskless("t", true)
		passOn(4)
		expect(r.follower, 4, 3)
	})
}

func TestZoneReplicaSendsConsumersAwayOnlyIfItIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &zoneRig{disklessRig: newDisklessRig(t, 5, "ottla.quorum.voters", "5"), follower: 1}
		r.askIn(0, &kmsg.CreateTopicsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}},
		}}}, 5)
		r.setDiskless("t", true)
		producer := r.clientIn(r.leader, kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
		r.check(producer.BeginTransaction())
		r.check(producer.ProduceSync(t.Context(), &kgo.Record{}).FirstErr())
		expect := func(want error) {
			t.Helper()
			time.Sleep(15 * time.Second)
			r.expectCode(r.fetchIn(r.follower, 12, 1, -1).ErrorCode, want)
			committed := kmsg.NewPtrFetchRequest()
			committed.IsolationLevel, committed.Topics = 1, []kmsg.FetchRequestTopic{{
				TopicID:    r.describeIn(0).TopicID,
				Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()},
			}}
			p := r.askIn(r.follower, committed, 16).(*kmsg.FetchResponse).Topics[0].Partitions[0]
			if r.expectCode(p.ErrorCode, want); p.CurrentLeader.LeaderID >= 0 {
				t.Errorf("the consumer is sent to node %d", p.CurrentLeader.LeaderID)
			}
		}
		for node := 2; node < 5; node++ {
			r.isolate(node)
		}
		expect(nil) // replication goes on without the metadata quorum
		r.isolate(r.follower)
		expect(kerr.NotLeaderForPartition)
		r.heal()
	})
}

func TestZoneFetchWaitsOnAFormerLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newZoneRig(t, 1)
		r.writeValues("t", 0, "a")
		admin, replicas := r.all.admin(t), r.partition(inZone(0)).Replicas
		slices.Reverse(replicas)
		_, err := admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: replicas}})
		r.check(err)
		_, err = admin.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {0: {}}})
		r.check(err)
		time.Sleep(time.Second)
		began := time.Now()
		r.expectCode(r.fetchIn(r.leader, 12, 1, -1).ErrorCode, nil)
		if waited, p := time.Since(began), r.partition(kgo.ClientID("plain")); waited == 0 || p.Leader != replicas[0] {
			t.Fatalf("the fetch waited %v, and the partition is %+v", waited, p)
		}
	})
}

func TestZoneReplicaReadsRangeObjectsAndTheirReplacements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newZoneRig(t, 1, "log.local.retention.ms", "1000", "log.cleaner.min.cleanable.ratio", "0.01")
		for range 3 {
			r.write(&kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte("v")})
			r.askAll(status.Request{Op: status.Flush})
		}
		time.Sleep(5 * time.Second)
		for _, path := range r.sharedObjects() {
			r.check(r.disk.Remove(path))
		}
		first := func(count int) int64 {
			cl := r.clientIn(r.follower, kgo.ConsumeTopics("t"))
			defer cl.Close()
			return r.poll(cl, count)[0].Offset
		}
		if offset := first(3); offset != 0 {
			t.Fatalf("the first record has offset %d", offset)
		}
		r.setTopicConfig("cleanup.policy", "compact")
		time.Sleep(time.Minute)
		if offset := first(1); offset != 2 {
			t.Fatalf("after compaction the first record has offset %d", offset)
		}
	})
}

func TestZoneFetchWithAnOlderEpochWaitsOnAnEmptyPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newZoneRig(t, 1)
		r.setDiskless("t", false) // each switch raises the leader epoch
		r.setDiskless("t", true)
		time.Sleep(time.Second)
		for _, node := range []int{r.leader, r.follower} {
			began := time.Now()
			if r.expectCode(r.fetchIn(node, 12, 0, 0).ErrorCode, nil); time.Since(began) == 0 {
				t.Errorf("the fetch did not wait on node %d", node+1)
			}
			r.expectCode(r.fetchIn(node, 12, 0, 9).ErrorCode, kerr.OffsetOutOfRange)
		}
	})
}
