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
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/internal/admin/usageadmin"
	"ottla/internal/meta/mirror/api"
)

func TestOldProducersWriteWhatNewConsumersRead(t *testing.T) {
	t.Run("on disk", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			c.form()
			checkOldProducers(t, c.nodes[0])
		})
	})
	t.Run("diskless", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			r := prepareDisklessRig(t, 1, "log.diskless.enable", "true")
			r.startVoters()
			checkOldProducers(t, r.nodes[0])
		})
	})
}

func checkOldProducers(t *testing.T, n *node) {
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(),
	}
	for version := range int16(3) {
		topic, versions := fmt.Sprint("v", version), kversion.V0_10_2()
		versions.SetMaxKeyVersion(kmsg.Produce.Int16(), version)
		n.topic(t, topic, 1)
		var sent []*kgo.Record
		for _, codec := range codecs {
			cl := n.client(t, kgo.MaxVersions(versions), kgo.DefaultProduceTopic(topic), kgo.DisableIdempotentWrite(),
				kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(time.Second))
			for range 3 {
				sent = append(sent, kgo.KeyStringRecord(fmt.Sprint(len(sent)), strings.Repeat("value", 100)))
			}
			if err := cl.ProduceSync(t.Context(), sent[len(sent)-3:]...).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		for i, got := range n.consumeAll(t, topic, len(sent)) {
			want := sent[i]
			if got.Offset != want.Offset || string(got.Key) != string(want.Key) ||
				string(got.Value) != string(want.Value) || got.Timestamp.Equal(want.Timestamp) != (version == 2) {
				t.Errorf("version %d: read %+v, wrote %+v", version, got, want)
			}
		}
	}
}

func TestAMirrorForwardsWhatOldProducersWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := forwardingRig(t, 1, 2)
		old := []kgo.Opt{kgo.MaxVersions(kversion.V0_10_2()), kgo.DisableIdempotentWrite()}
		check := r.countInto(2, 15*time.Millisecond, old)
		time.Sleep(time.Second)
		r.must(api.Request{Op: api.Promote})
		time.Sleep(time.Second)
		check()
	})
}

func TestATopicTakesTheConfigsOfKafka3(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.form()
		n := c.nodes[0]
		_, err := n.admin(t).CreateTopic(t.Context(), 1, 1, map[string]*string{
			"message.format.version": new("2.8-IV1"), "message.downconversion.enable": new("true"),
			"message.timestamp.difference.max.ms": new("86400000"), "message.timestamp.before.max.ms": new("60000"),
			"segment.bytes": new("1000"),
		}, "t")
		if err != nil {
			t.Fatal(err)
		}
		cl := n.client(t, kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		for _, c := range []struct {
			ahead time.Duration
			bytes int
			want  error
		}{
			{2 * time.Hour, 1, nil}, {25 * time.Hour, 1, kerr.InvalidTimestamp}, {-time.Hour, 1, kerr.InvalidTimestamp},
			{0, 2000, kerr.RecordListTooLarge},
		} {
			record := &kgo.Record{Timestamp: time.Now().Add(c.ahead), Value: make([]byte, c.bytes)}
			if err := cl.ProduceSync(t.Context(), record).FirstErr(); !errors.Is(err, c.want) {
				t.Errorf("%d bytes, %v ahead: got %v, want %v", c.bytes, c.ahead, err, c.want)
			}
		}
	})
}

// Two of the three brokers forward the old requests to the controller.
func TestOldClientsAdministerTopicsAndCommitOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		versions := kversion.V0_11_0()
		for key, version := range map[kmsg.Key]int16{kmsg.CreateTopics: 0, kmsg.DeleteTopics: 0, kmsg.OffsetCommit: 1} {
			versions.SetMaxKeyVersion(key.Int16(), version)
		}
		cl := c.nodes[0].client(t, kgo.MaxVersions(versions))
		admin, ctx := kadm.NewClient(cl), t.Context()
		for _, n := range c.nodes {
			broker, topic := cl.Broker(int(n.NodeID())), fmt.Sprint("t", n.NodeID())
			create := &kmsg.CreateTopicsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{
				{Topic: topic, NumPartitions: 1, ReplicationFactor: 3},
			}}
			if resp, err := create.RequestWith(ctx, broker); err != nil || resp.Topics[0].ErrorCode != 0 {
				t.Fatalf("create: %+v, %v", resp, err)
			}
			time.Sleep(time.Second)
			var offsets kadm.Offsets
			offsets.AddOffset(topic, 0, 7, -1)
			if err := admin.CommitAllOffsets(ctx, "g", offsets); err != nil {
				t.Fatal(err)
			}
			if got, err := admin.FetchOffsets(ctx, "g"); err != nil || got[topic][0].At != 7 {
				t.Errorf("offsets: %+v, %v", got, err)
			}
			remove := &kmsg.DeleteTopicsRequest{TimeoutMillis: 5000, TopicNames: []string{topic}}
			if resp, err := remove.RequestWith(ctx, broker); err != nil || resp.Topics[0].ErrorCode != 0 {
				t.Fatalf("delete: %+v, %v", resp, err)
			}
		}
	})
}

func TestAnOldConsumerOfZstdFailsAndIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.form()
		n := c.nodes[0]
		n.topic(t, "t", 1)
		producer := n.client(t, kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
		if err := producer.ProduceSync(t.Context(), kgo.StringRecord(strings.Repeat("z", 999))).FirstErr(); err != nil {
			t.Fatal(err)
		}
		old := n.client(t, kgo.MaxVersions(kversion.V0_10_2()), kgo.ClientID("antique"), kgo.ConsumeTopics("t"))
		if err := old.PollFetches(t.Context()).Err(); !errors.Is(err, kerr.UnsupportedCompressionType) {
			t.Fatalf("the consumer got %v", err)
		}
		old.Close()
		isNamed := func(text string) bool {
			return strings.Contains(text, "antique") && strings.Contains(text, "Fetch version 3")
		}
		used, err := usageadmin.Read(t.Context(), n.client(t))
		if err != nil || !slices.ContainsFunc(used.Notes(), isNamed) {
			t.Errorf("top: %+v, %v", used, err)
		}
		for _, want := range []bool{true, false} {
			time.Sleep(31 * time.Minute)
			if health := c.health(0); isNamed(health) != want {
				t.Errorf("health should name the client: %v\n%s", want, health)
			}
		}
	})
}
