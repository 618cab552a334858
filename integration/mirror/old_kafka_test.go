//go:build mirror

package mirror

import (
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/kafka"
)

// The topics of the old cluster. Each is compacted, and has one partition.
const (
	format0  = "format-0"
	format1  = "format-1"
	upgraded = "upgraded" // has formats 0, 1 and 2, in that order
)

var oldTopics = []string{format0, format1, upgraded}

// TestZooKeeper moves from Kafka 2.8 and back, twice, and then imports its segments. Each step needs the
// one before.
func TestZooKeeper(t *testing.T) {
	s := startOldSource(t)
	c := startCluster(t, 1)

	plan := c.mirror("create", "--from", s.brokers(), "--dry-run")
	t.Log(plan)
	for _, want := range []string{"and 2 more: it has messages of format 0 or 1", "offsets.retention.minutes=43200`"} {
		need(t, unless(strings.Contains(plan, want), "the dry run does not say %q", want))
	}
	s.migrateUntilForwarding(c)
	s.moveBackBeforeThePromotion(c)

	c.mirror("create", "--from", s.brokers())
	c.awaitCaughtUp()
	c.mirror("promote")
	s.expectCopy(c.endpoint)
	s.moveBackAfterThePromotion(c)

	s.importSegments()
}

// written is a record as a consumer gets it.
type written struct {
	key, value  string
	null        bool
	timestampMs int64
}

func writtenOf(r *kgo.Record) written {
	return written{string(r.Key), string(r.Value), r.Value == nil, max(r.Timestamp.UnixMilli(), -1)}
}

// oldSource is Kafka 2.8, and all that it has acknowledged.
type oldSource struct {
	endpoint
	kafka   *kafka.OldCluster
	formats map[string]string            // message.format.version by topic
	history map[string]map[int64]written // by topic and offset
}

func startOldSource(t *testing.T) *oldSource {
	old, err := kafka.StartOld(t.Context(), t.TempDir(), "offsets.topic.num.partitions=3",
		"group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=500", "log.cleaner.dedupe.buffer.size=4000000",
		"offsets.retention.minutes=43200")
	need(t, err)
	t.Cleanup(old.Kill)
	s := &oldSource{
		endpoint: newEndpoint(t, []string{old.Address}), kafka: old,
		formats: map[string]string{format0: "0.9.0", format1: "0.10.2", upgraded: "0.9.0"},
		history: map[string]map[int64]written{},
	}
	s.awaitInSync()
	for _, topic := range oldTopics {
		s.createTopic(topic, 1, 1, "message.format.version="+s.formats[topic], "cleanup.policy=compact",
			"segment.bytes=8000", "min.cleanable.dirty.ratio=0.01")
		s.history[topic] = map[int64]written{}
		s.fill(s.endpoint, topic, 4)
	}
	for _, version := range []string{"0.10.0", "2.8"} {
		s.upgrade(version)
		s.fill(s.endpoint, upgraded, 2)
	}
	await(t, func() error {
		cleaned, err := os.ReadFile(filepath.Join(old.Data, "cleaner-offset-checkpoint"))
		waits := func(topic string) bool { return !strings.Contains(string(cleaned), topic+" 0 ") }
		return unless(err == nil && !slices.ContainsFunc(oldTopics, waits), "not all are compacted: %s %v", cleaned, err)
	})
	return s
}

// upgrade sets the format of the topic upgraded, and waits until the broker applies it.
func (s *oldSource) upgrade(version string) {
	s.alterConfigs(upgraded, kadm.AlterConfig{Name: "message.format.version", Value: &version})
	s.formats[upgraded] = version
	// ZooKeeper notifies the broker of changes in order, so one that is in force shows that the first is too.
	for _, limit := range []string{"1", "1000000"} {
		s.alterConfigs(upgraded, kadm.AlterConfig{Name: "max.message.bytes", Value: &limit})
		cl := s.newClient(kgo.DisableIdempotentWrite())
		await(s.t, func() error {
			r := &kgo.Record{Topic: upgraded, Key: []byte("probe"), Value: []byte(limit)}
			err := cl.ProduceSync(patient(s.t), r).FirstErr()
			if err == nil {
				s.history[upgraded][r.Offset] = written{key: "probe", value: limit, timestampMs: anyTime}
			}
			return unless((err != nil) == (limit == "1"), "max.message.bytes=%s is not in force: %v", limit, err)
		})
	}
}

// anyTime is the timestamp of a record whose format is not known.
const anyTime = -2

// fill writes batches with each codec. Each has keys that stay, keys that come again, and a tombstone.
func (s *oldSource) fill(to endpoint, topic string, rounds int) {
	s.t.Helper()
	for _, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(),
	} {
		cl := to.newClient(kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(codec))
		for range rounds {
			var records []*kgo.Record
			for i := range 20 {
				r := &kgo.Record{
					Topic: topic, Key: fmt.Append(nil, i), Value: []byte(strings.Repeat(rand.Text(), 4)),
					Timestamp: time.Now().Add(-time.Duration(i) * time.Second),
				}
				if i%3 == 1 {
					r.Key = []byte(rand.Text())
				}
				if i == 5 {
					r.Value = nil
				}
				records = append(records, r)
			}
			need(s.t, cl.ProduceSync(patient(s.t), records...).FirstErr())
			for _, r := range records {
				w := writtenOf(r)
				if s.formats[topic] == "0.9.0" {
					w.timestampMs = -1
				}
				s.history[topic][r.Offset] = w
			}
		}
	}
}

// consume returns the records of partition 0 from an offset on.
func (e endpoint) consume(topic string, from int64) (records []*kgo.Record) {
	e.t.Helper()
	end := e.ends(topic)[0]
	cl := e.newClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(from)}}))
	for from < end {
		fetches := cl.PollFetches(patient(e.t))
		need(e.t, fetches.Err())
		for _, r := range fetches.Records() {
			records, from = append(records, r), r.Offset+1
		}
	}
	return records
}

// expectCopy checks that each record is the one that was written at its offset, and that each key has its last.
func (s *oldSource) expectCopy(copied endpoint) {
	s.t.Helper()
	for _, topic := range oldTopics {
		history, want, got := s.history[topic], map[string]int64{}, map[string]int64{}
		for offset, w := range history {
			want[w.key] = max(want[w.key], offset)
		}
		records := copied.consume(topic, 0)
		for _, r := range records {
			w := writtenOf(r)
			if history[r.Offset].timestampMs == anyTime {
				w.timestampMs = anyTime
			}
			need(s.t, unless(w == history[r.Offset], "%s has %+v at %d, want %+v", topic, w, r.Offset, history[r.Offset]))
			got[w.key] = r.Offset
		}
		need(s.t, unless(maps.Equal(got, want), "%s lacks the last record of some keys", topic),
			unless(len(records) < len(history), "%s has no gaps", topic))
		s.t.Logf("%s: %d of %d records are left", topic, len(records), len(history))
	}
}

func (s *oldSource) migrateUntilForwarding(c *cluster) {
	s.commit(7)
	c.mirror("create", "--from", s.brokers())
	c.awaitCaughtUp()
	s.expectCopy(c.endpoint)
	c.expectCommitted(7)

	c.KillAll()
	for _, topic := range oldTopics {
		s.fill(s.endpoint, topic, 2)
	}
	c.revive()
	c.awaitCaughtUp()
	s.expectCopy(c.endpoint)

	c.refused("message.format.version", "forward", format1)
	c.mirror("forward", upgraded)
	s.fill(c.endpoint, upgraded, 1)
	for _, version := range []string{"0.10.0", "2.8"} {
		s.upgrade(version)
		await(s.t, func() error {
			out, err := c.run("cluster", "health", "--check")
			reported := err != nil && strings.Contains(fmt.Sprint(out, err), "message.format.version")
			return unless(reported == (version != "2.8"), "with format %s, health says: %s %v", version, out, err)
		})
	}
	s.expectCopy(c.endpoint)
}

// importSegments puts the segments into a Kafka in KRaft mode, as an upgrade would, and imports that.
func (s *oldSource) importSegments() {
	t := s.t
	need(t, s.kafka.Broker.Stop(patient(t)))
	libs, err := kafka.Fetch(t.Context())
	need(t, err)
	started, err := libs.Start(patient(t), t.TempDir(), kafka.Options{Nodes: 1, Small: true})
	need(t, err)
	t.Cleanup(started.Kill)
	broker := started.Brokers[0]
	newer := newEndpoint(t, []string{broker.Address})
	for _, topic := range oldTopics {
		newer.createTopic(topic, 1, 1, "cleanup.policy=compact")
	}
	need(t, broker.Stop(patient(t)))
	for _, topic := range oldTopics {
		from, to := filepath.Join(s.kafka.Data, topic+"-0"), filepath.Join(broker.Data, topic+"-0")
		const id = "partition.metadata"
		need(t, os.Rename(filepath.Join(to, id), filepath.Join(from, id)), os.RemoveAll(to), os.CopyFS(to, os.DirFS(from)))
	}

	c := newCluster(t, 2)
	out, err := c.run("import", broker.Data, "--data", c.Nodes[0].Data)
	need(t, err, unless(strings.Contains(out, "3 partitions have messages of format"), "the import says:\n%s", out))
	c.Form()
	s.expectCopy(c.endpoint)
	_, err = c.run("topic", "alter", "--all", "--replication-factor", "2")
	need(t, err)
	for _, topic := range oldTopics {
		await(t, func() error {
			return unless(len(c.describe(topic, 0).Partitions[0].ISR) == 2, "%s has one copy", topic)
		})
	}
}
