package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/config"
)

func TestProducersExpireAtTheirOwnCheckInterval(t *testing.T) {
	for properties, want := range map[string]int{
		"producer.id.expiration.check.interval.ms=500":                                        0,
		"producer.id.expiration.check.interval.ms=60000 log.retention.check.interval.ms=1000": 1,
		"producer.id.expiration.check.interval.ms=soon log.retention.check.interval.ms=1000":  0,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			c.start(0, c.configured(0, nil, "producer.id.expiration.ms=1000 "+properties))
			c.nodes[0].topic(t, "t", 1)
			c.fill(c.nodes[0], "t", 0, 1)
			time.Sleep(5 * time.Second)
			described, err := c.nodes[0].admin(t).DescribeProducers(t.Context(), kadm.TopicsSet{"t": {0: {}}})
			if got := len(described.SortedProducers()); err != nil || got != want {
				t.Errorf("%s: %d producers, %v; want %d", properties, got, err, want)
			}
		})
	}
}

func TestTheFirstRetentionCheckFollowsTheInitialDelay(t *testing.T) {
	for _, checkMs := range []int{1000, 300_000} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			c.start(0, c.configured(0, nil, "log.retention.ms=1 log.initial.task.delay.ms=20000 "+
				fmt.Sprint("log.retention.check.interval.ms=", checkMs)))
			c.nodes[0].topic(t, "t", 1)
			c.fill(c.nodes[0], "t", 0, 1)
			for _, want := range []int64{0, 1} {
				time.Sleep(12 * time.Second)
				starts, err := c.nodes[0].admin(t).ListStartOffsets(t.Context(), "t")
				if got := starts["t"][0].Offset; err != nil || got != want {
					t.Errorf("checks every %d ms: the log starts at %d, %v; want %d", checkMs, got, err, want)
				}
			}
		})
	}
}

func TestInternalSettingsAreDescribedIfSetAndAreNotDynamic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const name = "log.initial.task.delay.ms"
		c, log := newCluster(t, 1), &settingsLog{}
		c.start(0, c.configured(0, log, name+"=5"))
		admin := c.nodes[0].admin(t)
		described, err := admin.DescribeBrokerConfigs(t.Context(), 1)
		if err != nil {
			t.Fatal(err)
		}
		var internal []string
		for _, entry := range described[0].Configs {
			if config.Lookup(config.Broker, entry.Key).Internal {
				internal = append(internal, entry.Key+"="+entry.MaybeValue())
			}
		}
		if len(internal) != 1 || internal[0] != name+"=5" || log.count(name) > 0 {
			t.Errorf("described: %v; logged %d times", internal, log.count(name))
		}
		if err := alterOne(t, admin, config.DynamicDefault, 0, name, new("6")); !errors.Is(err, kerr.InvalidRequest) {
			t.Errorf("a dynamic value: %v", err)
		}
		mustAlter(t, admin, config.DynamicDefault, 0, name, nil) // an earlier release may have stored one
	})
}

func TestStreamsMembersAreToldTheTaskOffsetIntervalAndRecoveryLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.start(0, c.configured(0, nil, "offsets.topic.num.partitions=1 group.streams.acceptable.recovery.lag=7 "+
			"group.streams.task.offset.interval.ms=20000 group.streams.min.task.offset.interval.ms=1000"))
		c.nodes[0].topic(t, "t", 1)
		c.nodes[0].setResourceConfigs(t, kmsg.ConfigResourceTypeGroupConfig, "own",
			"streams.task.offset.interval.ms", "1000", "streams.acceptable.recovery.lag", "5000000000")
		for group, want := range map[string][2]int64{"plain": {20_000, 7}, "own": {1000, 5_000_000_000}} {
			resp := c.streamsHeartbeat(streamsJoin(group, "m", "t"))
			if got := [2]int64{int64(resp.TaskOffsetIntervalMillis), resp.AcceptableRecoveryLag}; got != want {
				t.Errorf("%s is told %v, want %v", group, got, want)
			}
		}
	})
}

func TestACommitThatIsNotReplicatedFailsAfterTheCommitTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		const properties = "offsets.commit.timeout.ms=700 offsets.topic.num.partitions=1 " +
			"offsets.topic.replication.factor=2 broker.session.timeout.ms=60000"
		c.start(0, c.configured(0, nil, properties))
		c.start(1, c.configured(1, nil, properties))
		c.nodes[0].topic(t, "t", 1)
		time.Sleep(time.Second) // until the other broker knows the topic
		c.nodes[0].commitOne(t, 1)
		coordinator := c.nodes[c.partitions(c.nodes[0], "__consumer_offsets")[0].Leader-1]
		c.isolate(1)
		defer c.heal()

		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group, req.Topics = "g", []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 2}}},
		}
		began := time.Now()
		code := coordinator.ask(t, req, 8).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
		if took := time.Since(began); code != kerr.CoordinatorNotAvailable.Code || took < 700*time.Millisecond ||
			took > time.Second {
			t.Errorf("%v after %v", kerr.ErrorForCode(code), took)
		}
	})
}

// commitOne commits an offset of partition 0 of "t" for the group "g".
func (n *node) commitOne(t *testing.T, offset int64) {
	t.Helper()
	offsets := kadm.Offsets{}
	offsets.AddOffset("t", 0, offset, -1)
	if err := n.admin(t).CommitAllOffsets(t.Context(), "g", offsets); err != nil {
		t.Fatal(err)
	}
}

// firstCodec is the codec of the first batch in partition 0. It does not decompress the batch, because
// franz-go closes its zstd decoder in a finalizer, outside the synctest bubble.
func (n *node) firstCodec(t *testing.T, topic string) uint8 {
	t.Helper()
	req, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 1 << 20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	fetched := n.ask(t, req, 11).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	var first kmsg.RecordBatch
	if err := first.ReadFrom(fetched.RecordBatches); err != nil {
		t.Fatalf("fetching %s: code %d, %v", topic, fetched.ErrorCode, err)
	}
	return uint8(first.Attributes & 7)
}

func TestCoordinatorsWriteAndLoadWithTheirTopicsCodec(t *testing.T) {
	for codec := range uint8(5) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			properties := fmt.Sprintf("offsets.topic.num.partitions=1 share.coordinator.state.topic.num.partitions=1 "+
				"offsets.topic.compression.codec=%d share.coordinator.state.topic.compression.codec=%d", codec, 4-codec)
			c.start(0, c.configured(0, nil, properties))
			n := c.nodes[0]
			n.topic(t, "t", 1)
			n.topic(t, "jobs", 1)
			n.commitOne(t, 42)
			n.setResourceConfigs(t, kmsg.ConfigResourceTypeGroupConfig, "workers", "share.auto.offset.reset", "earliest")
			n.produce(t, "jobs", 0, 3)
			n.acknowledgeJobs(t, 3, func(*kgo.Record) kgo.AckStatus { return kgo.AckAccept })
			for topic, want := range map[string]uint8{"__consumer_offsets": codec, "__share_group_state": 4 - codec} {
				if got := n.firstCodec(t, topic); got != want {
					t.Errorf("%s has codec %d, want %d", topic, got, want)
				}
			}

			c.cutPower(0)
			c.start(0, c.configured(0, nil, ""))
			if got := c.nodes[0].committed(t, "g", "t", 0); got != 42 {
				t.Errorf("codec %d: the committed offset is %d after a restart", codec, got)
			}
			c.nodes[0].expectJobsLeft(t, 3, 0)
		})
	}
}

func TestNothingIsCompactedWithoutCleanerThreads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const name = "log.cleaner.threads"
		c := newCluster(t, 1)
		c.start(0, c.configured(0, nil, name+"=0 log.cleanup.policy=compact log.roll.ms=1 log.cleaner.backoff.ms=1000"))
		n := c.nodes[0]
		n.topic(t, "t", 1)
		cl := n.client(t, kgo.DefaultProduceTopic("t"))
		for range 4 {
			if err := cl.ProduceSync(t.Context(), kgo.KeyStringRecord("k", "v")).FirstErr(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
		}
		if first := n.consumeAll(t, "t", 1)[0].Offset; first != 0 {
			t.Errorf("without threads, the first record is at offset %d", first)
		}
		err := alterOne(t, n.admin(t), config.DynamicDefault, 0, name, new("0"))
		if !errors.Is(err, kerr.InvalidRequest) {
			t.Errorf("a dynamic value of 0: %v", err)
		}
		mustAlter(t, n.admin(t), config.DynamicDefault, 0, name, new("1"))
		time.Sleep(10 * time.Second)
		if first := n.consumeAll(t, "t", 1)[0].Offset; first != 3 {
			t.Errorf("with a thread, the first record is at offset %d", first)
		}
	})
}

func TestANewLeaderFindsTheLargestAppendTimeAtTheStartOfItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.start(0, c.configured(0, nil, "log.message.timestamp.type=LogAppendTime"))
		c.start(1, c.configured(1, nil, "log.message.timestamp.type=LogAppendTime"))
		c.createOn(0, "t", 2, 1)
		cl := c.nodes[0].client(t, kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(time.Second))
		for range 2 {
			batch := []*kgo.Record{kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c")}
			if err := cl.ProduceSync(t.Context(), batch...).FirstErr(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		closeNode(t, c.nodes[1].Node)
		found, err := c.nodes[0].admin(t).ListMaxTimestampOffsets(t.Context(), "t")
		if got := found["t"][0]; err != nil || got.Err != nil || got.Offset != 3 {
			t.Errorf("%+v, %v; want offset 3", got, err)
		}
	})
}

func TestInternalSegmentBytesAllowsSmallSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const name = "internal.segment.bytes"
		c := newCluster(t, 1)
		c.start(0, c.configured(0, nil, "log.retention.check.interval.ms=1000 log.retention.bytes=1000"))
		admin := c.nodes[0].admin(t)
		for topic, configs := range map[string]map[string]*string{"small": {name: new("500")}, "plain": nil} {
			if _, err := admin.CreateTopic(t.Context(), 1, 1, configs, topic); err != nil {
				t.Fatal(err)
			}
			producer := c.nodes[0].client(t, kgo.DefaultProduceTopic(topic))
			for range 30 {
				if err := producer.ProduceSync(t.Context(), kgo.StringRecord("value")).FirstErr(); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(10 * time.Second)
			starts, err := admin.ListStartOffsets(t.Context(), topic)
			if start := starts[topic][0].Offset; err != nil || (start > 0) != (configs != nil) {
				t.Errorf("%s starts at %d, %v", topic, start, err)
			}
			described, err := admin.DescribeTopicConfigs(t.Context(), topic)
			if err != nil {
				t.Fatal(err)
			}
			listed := slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool { return c.Key == name })
			if listed != (configs != nil) {
				t.Errorf("%s: %s is listed: %v", topic, name, listed)
			}
		}
	})
}

func TestThePartitionLimitIsNamedToAdminsAndLoggedForProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const name = "ottla.partitions.max"
		c, log := newCluster(t, 1), &settingsLog{}
		c.start(0, c.configured(0, log, name+"=2"))
		c.nodes[0].topic(t, "t", 2)
		admin := c.nodes[0].admin(t)
		created, err := admin.CreateTopic(t.Context(), 1, 1, nil, "u")
		if !errors.Is(err, kerr.PolicyViolation) || !strings.Contains(created.ErrMessage, name) {
			t.Errorf("got %v: %s", err, created.ErrMessage)
		}
		producer := c.nodes[0].client(t, kgo.DefaultProduceTopic("u"), kgo.AllowAutoTopicCreation())
		producer.Produce(t.Context(), kgo.StringRecord("value"), nil)
		time.Sleep(30 * time.Second)
		if n := log.count("cannot create a topic automatically"); n != 1 {
			t.Errorf("%d warnings", n)
		}
		mustAlter(t, admin, config.DynamicDefault, 0, name, new("3"))
		if err := producer.ProduceSync(t.Context(), kgo.StringRecord("value")).FirstErr(); err != nil {
			t.Error(err)
		}
	})
}
