package cluster

import (
	"bytes"
	"context"
	"errors"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
	"ottla/log/vfs"
	"ottla/protocol"
)

// put produces uncompressed KEY=VALUE records to partition 0. A key alone is a tombstone.
func (n *node) put(t *testing.T, topic string, records ...string) {
	t.Helper()
	cl := n.client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()
	for _, text := range records {
		key, value, hasValue := strings.Cut(text, "=")
		r := &kgo.Record{Topic: topic, Key: []byte(key)}
		if hasValue {
			r.Value = []byte(value)
		}
		if err := cl.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

// filesHold reports whether a file below dir contains text.
func filesHold(t *testing.T, disk vfs.FS, dir, text string) bool {
	t.Helper()
	entries, err := disk.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			if filesHold(t, disk, name, text) {
				return true
			}
			continue
		}
		content, err := vfs.ReadFile(disk, name, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(content, []byte(text)) {
			return true
		}
	}
	return false
}

func (n *node) trim(t *testing.T, topic string, before int64) error {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, before, -1)
	admin := n.admin(t)
	defer admin.Close()
	admin.SetTimeoutMillis(2000)
	deleted, err := admin.DeleteRecords(t.Context(), offsets)
	return errors.Join(err, deleted.Error())
}

func (n *node) wantStart(t *testing.T, topic string, want int64) {
	t.Helper()
	admin := n.admin(t)
	var got kadm.ListedOffset
	await(t, time.Minute, topic+" has a leader", func() bool {
		starts, err := admin.ListStartOffsets(t.Context(), topic)
		var found bool
		got, found = starts.Lookup(topic, 0)
		return err == nil && found && got.Err == nil
	})
	if got.Offset != want {
		t.Fatalf("%s starts at %d, want %d", topic, got.Offset, want)
	}
}

func TestAnAcknowledgedTrimSurvivesACrash(t *testing.T) {
	for _, durability := range []string{"durable", "memory"} {
		t.Run(durability, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := vfs.NewMem()
				n := startBubbleNode(t, disk, nil)
				n.topic(t, "t", 1, "ottla.durability", durability)
				n.put(t, "t", "a=1", "b=2", "c=3")
				if err := n.trim(t, "t", 2); err != nil {
					t.Fatal(err)
				}
				startBubbleNode(t, disk.CrashClone(nil, 0), nil).wantStart(t, "t", 2)
			})
		})
	}
}

func TestAnAcknowledgedTrimSurvivesAPowerLossAndAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		configs := c.founders()
		c.startAll(0, configs)
		c.placedTopic("t", int32(c.nodes[0].NodeID()), int32(c.nodes[1].NodeID()), int32(c.nodes[2].NodeID()))
		c.nodes[0].put(t, "t", "a=1", "b=2", "c=3")
		if err := c.nodes[0].trim(t, "t", 2); err != nil {
			t.Fatal(err)
		}
		c.cutPower(0, 1, 2)
		configs = c.founders()
		delete(configs, 0) // the leader
		c.startAll(0, configs)
		c.nodes[1].wantStart(t, "t", 2)
	})
}

func TestATrimIsNotAcknowledgedWhileAnEligibleReplicaLacksIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.startAll(0, c.founders())
		c.placedTopic("t", int32(c.nodes[0].NodeID()), int32(c.nodes[2].NodeID()))
		c.nodes[0].put(t, "t", "a=1", "b=2", "c=3")
		c.stopAll(2)
		time.Sleep(10 * time.Second)
		if err := c.nodes[0].trim(t, "t", 2); !errors.Is(err, kerr.RequestTimedOut) {
			t.Fatalf("the trim returns %v", err)
		}
		_, err := storageadmin.Trim(t.Context(), c.nodes[0].client(t), "t", []storageadmin.PartitionTrim{{NewStart: 2}},
			protocol.DeleteOverrides{})
		if !errors.Is(err, kerr.RequestTimedOut) || !strings.Contains(err.Error(), "could come back") {
			t.Fatalf("the command says: %v", err)
		}
		c.start(2, c.founders()[2])
		time.Sleep(10 * time.Second)
		if err := c.nodes[0].trim(t, "t", 2); err != nil {
			t.Fatal(err)
		}
	})
}

func TestEveryReplicaOfAQuietTopicErasesAfterARestartWithoutClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.startAll(0, c.founders())
		configs := map[string]*string{
			"cleanup.policy": new("compact"), "max.compaction.lag.ms": new("60000"), "delete.retention.ms": new("300000"),
			"file.delete.delay.ms": new("0"),
		}
		if _, err := c.nodes[0].admin(t).CreateTopic(t.Context(), 1, 3, configs, "t"); err != nil {
			t.Fatal(err)
		}
		c.nodes[0].put(t, "t", "stays=other-address", "leaves=home-address", "leaves")
		restartAndExpect := func(after time.Duration, texts map[string]bool) {
			t.Helper()
			c.stopAll(0, 1, 2)
			c.startAll(0, c.founders())
			time.Sleep(after)
			for i, disk := range c.disks {
				for text, want := range texts {
					if filesHold(t, disk, "/data/t-0", text) != want {
						t.Fatalf("node %d: %q is stored: %v", i+1, text, !want)
					}
				}
			}
		}
		restartAndExpect(2*time.Minute, map[string]bool{"home-address": false, "leaves": true})
		restartAndExpect(5*time.Minute, map[string]bool{"leaves": false, "other-address": true})
	})
}

func TestQuietTieredAndDisklessTopicsErase(t *testing.T) {
	for _, kind := range []string{"remote.storage.enable", "diskless.enable"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newDisklessRig(t, 2)
				r.createTopic("t", 1, kind, "true", "cleanup.policy", "compact", "retention.ms", "-1",
					"max.compaction.lag.ms", "5000", "delete.retention.ms", "5000", "file.delete.delay.ms", "0")
				r.nodes[0].put(t, "t", "stays=other-address", "leaves=home-address", "leaves")
				time.Sleep(3 * time.Minute)
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				consumer := r.nodes[0].client(t, kgo.ConsumeTopics("t"))
				var keys []string
				for ctx.Err() == nil {
					consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { keys = append(keys, string(r.Key)) })
				}
				same(t, "keys", keys, []string{"stays"})
				for _, dir := range []string{"/data0/t-0", "/data1/t-0"} {
					if filesHold(t, r.disk, dir, "home-address") {
						t.Errorf("%s still has the value", dir)
					}
				}
			})
		})
	}
}
