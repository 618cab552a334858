package replica

import (
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/trash"
	"ottla/log/vfs"
	"ottla/protocol"
)

func trashing(name string) *record.Record {
	id := topicID(name)
	return record.Of(&record.TopicRename{TopicId: id[:], Name: trash.HiddenName(id), Trashed: &record.Trashed{Name: name}})
}

func untrashing(name, as string) *record.Record {
	id := topicID(name)
	return record.Of(&record.TopicRename{TopicId: id[:], Name: as})
}

// withTwoTopics runs a broker whose topic a has one record, and b two.
func withTwoTopics(t *testing.T, test func(*testing.T, *broker, *vfs.Faulty)) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFaulty(vfs.NewMem())
		b := launch(t, disk, slices.Concat(topic("a", 1), topic("b", 1))...)
		defer b.stop(t)
		b.leader(t, "a", 0).mustAppend(t, 1, acksAll)
		b.leader(t, "b", 0).mustAppend(t, 2, acksAll)
		time.Sleep(time.Second)
		test(t, b, disk)
	})
}

func (b *broker) expectRenamed(t *testing.T, was, name string, end protocol.Offset) {
	t.Helper()
	if l := b.leader(t, was, 0).log; l.TopicPartition().Topic != name || l.LogEndOffset() != end {
		t.Fatalf("%s is %s, and ends at %d", was, l.TopicPartition(), l.LogEndOffset())
	}
}

func TestASnapshotSwapsTheNamesOfTwoTopics(t *testing.T) {
	withTwoTopics(t, func(t *testing.T, b *broker, _ *vfs.Faulty) {
		next, _ := b.image.Apply(100, 1,
			[]*record.Record{trashing("a"), trashing("b"), untrashing("a", "b"), untrashing("b", "a")})
		b.Apply(next, image.Diff(b.image, next))
		b.expectRenamed(t, "a", "b", 1)
		b.expectRenamed(t, "b", "a", 2)
	})
}

func TestAFailedRenameServesNoEmptyLogAndCanBePurged(t *testing.T) {
	withTwoTopics(t, func(t *testing.T, b *broker, disk *vfs.Faulty) {
		disk.Set(vfs.Rule{Ops: vfs.OpRename, Path: "ottla-trash", Err: syscall.ENOSPC})
		b.apply(trashing("a"), trashing("b"))
		b.apply(untrashing("a", "b"))
		if _, err := b.Leader(topicID("a"), 0); err == nil {
			t.Fatal("the topic is served without its directory")
		}
		b.apply(deletion("b"))
		disk.Set()
		time.Sleep(2 * renameRetryPause)
		b.expectRenamed(t, "a", "b", 1)
		if got := folders(t, disk); !slices.Equal(got, []string{"b-0"}) || len(b.store.PartitionDirs()) != 1 {
			t.Errorf("directories %v, of which the store knows %v", got, b.store.PartitionDirs())
		}
	})
}

func TestATopicWhoseDirectoryIsGoneFreesItsName(t *testing.T) {
	withTwoTopics(t, func(t *testing.T, b *broker, disk *vfs.Faulty) {
		if err := disk.RemoveAll("data/a-0"); err != nil {
			t.Fatal(err)
		}
		b.apply(trashing("a"), trashing("b"))
		b.apply(untrashing("b", "a"))
		b.expectRenamed(t, "b", "a", 2)
	})
}

func TestACorruptReplicaInTheTrashRaisesNoAlert(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := onThree(t)
		b, registry := f.brokers[1], prometheus.NewRegistry()
		registry.MustRegister(b.o.Metrics.damaged)
		expectCorrupt := func(want float64) {
			t.Helper()
			b.turn()
			rawAt(t, f.part(1).log, 0) // the scrubber reads only loaded logs
			b.store.Scrub()
			b.turn()
			got, err := registry.Gather()
			if err != nil || len(b.Repairs()) != 1 || got[0].Metric[0].GetGauge().GetValue() != want {
				t.Fatalf("metric %v, want %v, for %v: %v", got, want, b.Repairs(), err)
			}
		}
		f.insync(1)
		b.flip(t, b.segments(t)[1], 100)
		expectCorrupt(1)
		f.apply(trashing("t"))
		expectCorrupt(0)
		f.apply(untrashing("t", "t"))
		expectCorrupt(1)
	})
}
