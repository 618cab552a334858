//go:build storage

package storage

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The other replicas still have every record, so only the tiered end can keep the new one from copying.
func anEmptyNodeStartsAtTheTieredEnd(t *testing.T, c *cluster) {
	c.form(3)
	c.create("t", 3, "remote.storage.enable=true")
	producer := c.client()
	for p := range int32(3) {
		c.fill(producer, "t", p, 0, 1000)
	}
	c.Ottla("storage", "flush")
	for p := range int32(3) {
		c.fill(producer, "t", p, 1000, 1010)
	}
	n := c.Nodes[2]
	n.Kill()
	need(t, os.RemoveAll(n.Data))
	c.join(n, "--node-id", fmt.Sprint(n.NodeID))
	c.AwaitHealth()
	for p := range 3 {
		await(t, func() error {
			if first, err := firstSegment(n, "t", p); first != 1000 || err != nil {
				return fmt.Errorf("the new replica of partition %d begins at %d, want 1000: %v", p, first, err)
			}
			return nil
		})
	}

	var led int32
	await(t, func() error {
		for _, p := range c.describe("t").Partitions {
			if led = p.Partition; p.Leader == n.NodeID {
				return nil
			}
		}
		all := kadm.TopicsSet{"t": {0: {}, 1: {}, 2: {}}}
		_, err := c.admin().ElectLeaders(patient(t), kadm.ElectPreferredReplica, all)
		return errors.Join(errors.New("the new replica leads nothing"), err)
	})
	c.fill(producer, "t", led, 1010, 1020)
	c.expect("t", led, 0, 1020)
}

func switchOnAndOffUnderLoad(t *testing.T, c *cluster) {
	c.form(3)
	c.create("t", 1)
	l := c.startLoad(c.client(), "t")
	l.awaitMore(t, 20)
	tier := func() {
		before := l.count()
		c.Ottla(append([]string{"config", "set", "topic/t"}, tiered...)...)
		await(t, func() error { return atLeast("the local start", c.offsets(earliestLocal, "t")[0], before) })
		start := c.offsets(earliest, "t")[0]
		expectNext(t, c.consumer("t", 0, start), start, l.count()+10)
	}
	tier()
	c.awaitOffsets(earliest, "t", 0)

	c.fails("remote.log.delete.on.disable", "config", "set", "topic/t", "remote.storage.enable=false")
	c.Ottla("config", "set", "topic/t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
	c.awaitNoObjects(c.keyPrefix("t"))
	start := c.offsets(earliest, "t")[0]
	if local := c.offsets(earliestLocal, "t")[0]; start == 0 || start != local {
		t.Fatalf("without tiering the log starts at %d, and the local log at %d", start, local)
	}
	expectNext(t, c.consumer("t", 0, start), start, l.count()+10)

	tier()
	l.stop()
	c.awaitOnlyInStore("t")
	c.expect("t", 0, start, l.count())
	c.Ottla("storage", "verify", "--deep")
	c.AwaitHealth()
}

func (c *cluster) awaitNoObjects(prefix string) {
	c.t.Helper()
	await(c.t, func() error {
		if objects := c.objects(prefix); len(objects) > 0 {
			return fmt.Errorf("the store has %v", objects)
		}
		return nil
	})
}

func (c *cluster) deleteRecords(topic string, before int64) {
	c.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, before, -1)
	deleted, err := c.admin().DeleteRecords(patient(c.t), offsets)
	need(c.t, errors.Join(err, deleted.Error()))
}

func deletionEmptiesTheStore(t *testing.T, c *cluster) {
	c.form(3)
	producer := c.client()
	topics := []string{"by-time", "by-size", "trimmed", "deleted", "kept"}
	prefixes := map[string]string{}
	for _, topic := range topics {
		c.create(topic, 1, tiered...)
		c.fill(producer, topic, 0, 0, 100)
		prefixes[topic] = c.keyPrefix(topic)
	}
	for _, topic := range topics {
		c.awaitOnlyInStore(topic)
		need(t, atLeast("objects of "+topic, int64(len(c.objects(prefixes[topic]))), 1))
	}
	c.Ottla("config", "set", "topic/by-time", "retention.ms=1000")
	c.Ottla("config", "set", "topic/by-size", "retention.bytes=0")
	c.deleteRecords("trimmed", 50)
	c.expect("trimmed", 0, 50, 100)
	c.deleteRecords("trimmed", 100)
	_, err := c.admin().DeleteTopic(patient(t), "deleted")
	need(t, err)
	c.Ottla("config", "set", "cluster", "ottla.trash.ms=1000")
	for _, topic := range topics[:4] {
		c.awaitNoObjects(prefixes[topic])
	}
	c.expect("kept", 0, 0, 100)

	for _, topic := range topics[:3] { // an emptied partition goes on where it ended
		c.awaitOffsets(earliest, topic, 100)
		c.Ottla("config", "set", "topic/"+topic, "retention.ms=-1", "retention.bytes=-1")
	}
	c.create("deleted", 1, tiered...)
	for i, from := range []int64{100, 100, 100, 0} {
		c.fill(c.client(), topics[i], 0, from, from+10)
		c.awaitOnlyInStore(topics[i])
		c.expect(topics[i], 0, from, from+10)
	}
	c.AwaitHealth()
}
