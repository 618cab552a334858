package restore

import (
	"testing"

	"ottla/controller/image"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/prefix"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

func (l *memoryLog) History() (protocol.Offset, []checkpoint.Epoch, error) {
	return l.tiered, l.epochs, nil
}

func (l *memoryLog) PointerEnd() (protocol.Offset, error) { return l.end, nil }

func (l *memoryLog) ReadUnresolved(from, _ protocol.Offset, _ []byte) ([]byte, error) {
	return l.batches[from], nil
}

func objectOf(base protocol.Offset) batch.SharedObject {
	return batch.SharedObject{Generation: 1, Epoch: 1, Serial: uint64(base)}
}

// makeDiskless gives a topic three pointers of two records each after its tiered end, in one open transaction.
func (c *lostCluster) makeDiskless(topic string, tiered protocol.Offset, epoch protocol.LeaderEpoch) *memoryLog {
	c.apply(append(c.img.PointerRecords(topic, true), setting(config.Topic, topic, config.DisklessEnable, "true"),
		setting(config.Topic, topic, "remote.storage.enable", "true"))...)
	_, err := prefix.Claim(c.t.Context(), c.store, 0, oldCluster) // before the first object, as a broker does
	check(c.t, err)
	l := &memoryLog{
		batches: map[protocol.Offset][]byte{}, tiered: tiered, end: tiered, epochs: []checkpoint.Epoch{{Epoch: epoch}},
	}
	for c.logs[topicIDs[topic]] = l; l.end < tiered+6; l.end += 2 {
		b := c.builder(topic, 42)
		b.LeaderEpoch, b.BaseSequence = epoch, protocol.Sequence(l.end)
		b.Add(0, nil, nil)
		b.Add(0, nil, nil)
		var h batch.Header
		original := b.Build(nil)
		check(c.t, batch.ParseHeader(original, &h))
		c.store.Set(shared.Key(objectOf(l.end)), original)
		pointer := batch.AppendPointer(nil, h, objectOf(l.end), int32(len(original)), 0)
		l.batches[l.end], l.batches[l.end+1] = pointer, pointer
	}
	return l
}

// expectTail restores, and checks a partition in the report and on the disk.
func (c *lostCluster) expectTail(o Options, topic string, start, end protocol.Offset, aborted int) *Report {
	c.t.Helper()
	r := restore(c.t, o)
	for _, p := range r.Partitions {
		if p.Topic == topic && (p.Start != start || p.End != end || p.LostFrom != end || r.AbortedDiskless != aborted ||
			p.LostTo != c.logs[topicIDs[topic]].end) {
			c.t.Errorf("restored %+v, and aborted %d transactions", p, r.AbortedDiskless)
		}
	}
	store, err := log.OpenStore(log.StoreOptions{FS: o.FS, Dirs: []string{dataDir}, Logger: quiet})
	check(c.t, err)
	defer func() { check(c.t, store.Close()) }()
	settings := (&tail{plan: &plan{image: c.img}, name: protocol.TopicPartition{Topic: topic}}).logConfig()
	l, err := store.Open(protocol.TopicPartition{Topic: topic}, topicIDs[topic], settings, log.NopObserver{})
	check(c.t, err)
	if l.LogStartOffset() != start || l.LogEndOffset() != end+protocol.Offset(aborted) {
		c.t.Errorf("the log has the offsets from %d up to %d", l.LogStartOffset(), l.LogEndOffset())
	}
	return r
}

func TestPositionsMoveToTheEndOfATail(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.makeDiskless("local", 0, 7)
		c.commit(protocol.NoProducerID, "within", "local", 5)
		c.commit(protocol.NoProducerID, "beyond", "local", 7)
		c.sharePosition("queue", "local", 9)
		c.flush()
		moved := c.expectTail(c.options(vfs.NewMem()), "local", 0, 6, 1).Moved
		if len(moved) != 2 || moved[0].To != 6 || moved[1].To != 6 {
			t.Errorf("moved %+v", moved)
		}
	})
}

func TestDeletedRecordsNeedNoSharedObject(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		l := c.makeDiskless("tiered", 100, 7)
		c.flush()
		l.start = 103
		c.flush()
		c.store.Remove(shared.Key(objectOf(100)))
		c.expectTail(c.options(vfs.NewMem()), "tiered", 103, 106, 1)
	})
}

func TestAMissingOrTruncatedSharedObjectIsDamage(t *testing.T) {
	for _, truncated := range []bool{false, true} {
		withCluster(t, func(t *testing.T, c *lostCluster) {
			c.makeDiskless("local", 0, 7)
			c.flush()
			key, o := shared.Key(objectOf(2)), c.options(vfs.NewMem())
			if c.store.Remove(key); truncated {
				c.store.Set(key, []byte("short"))
			}
			c.refused(o, key+" is missing or has the wrong size, so local-0 lacks its offsets from 2 on")
			o.AcceptDamage = true
			if c.expectTail(o, "local", 0, 2, 1); len(c.store.Keys(prefix.SpareDir)) != 1 {
				t.Error("the records after the gap are not kept")
			}
		})
	}
}

func TestAMissingFooterIsDamage(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.makeDiskless("tiered", 100, 7)
		c.flush()
		o := c.options(vfs.NewMem())
		c.refused(o, "tiered-0 would lack the state of its producers")
		o.AcceptDamage = true
		c.expectTail(o, "tiered", 0, 106, 1)
	})
}

func TestTheBucketWinsOverADivergentTail(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.makeDiskless("tiered", 98, 6)
		c.flush()
		o := c.options(vfs.NewMem())
		if r := restore(t, o); r.Partitions[1].End != 100 || readDirectory(t, o.FS).ends["tiered"] != 0 {
			t.Errorf("restored %+v", r.Partitions)
		}
	})
}

func TestAMirroredTailKeepsItsTransactionsOpen(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.makeDiskless("local", 0, 7)
		source := state.Source{Brokers: []string{"a:1"}}
		c.apply(image.MirrorRecords(&state.Mirror{Name: "old", Source: source, Phase: state.Mirroring}, nil)...)
		c.apply(image.MirrorTopicRecords(
			&state.Topic{Mirror: "old", Name: "local", ID: topicIDs["local"], Phase: state.Mirroring})...)
		c.flush()
		c.expectTail(c.options(vfs.NewMem()), "local", 0, 6, 0)
	})
}

func TestTheCheckpointsAreNotWrittenForEachPartition(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.makeDiskless("tiered", 100, 7).start = 103
		c.flush()
		writes := 0
		count := vfs.Rule{Ops: vfs.OpRename, Path: "recovery-point", Before: func() { writes++ }}
		if restore(t, c.options(vfs.NewFaulty(vfs.NewMem(), count))); writes != 1 {
			t.Errorf("the recovery points were written %d times", writes)
		}
	})
}
