package image

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"ottla/controller/record"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

func creationRecords(id protocol.TopicID) []*record.Record {
	return []*record.Record{
		record.Of(&record.Topic{Name: id.String(), Id: id[:]}),
		record.Of(&record.Partition{TopicId: id[:], Replicas: []int32{1}, Directories: make([]byte, 16)}),
	}
}

func trashRecord(id protocol.TopicID, name string, ms int64) *record.Record {
	trashed := &record.Trashed{Name: name, DeletedMs: ms}
	return record.Of(&record.TopicRename{TopicId: id[:], Name: trash.HiddenName(id), Trashed: trashed})
}

func randomTrashChange(r *rand.Rand, i *Image, names []string) []*record.Record {
	id := protocol.TopicID{1, byte(r.IntN(12))}
	switch t, action := i.TopicByID(id), r.IntN(6); {
	case t == nil:
		return creationRecords(id)
	case action == 0:
		return i.DeletionRecords(t)
	case action == 1:
		return []*record.Record{record.Of(&record.Partition{TopicId: id[:], Partition: int32(len(t.Partitions))})}
	case action == 2:
		back := topicrestore.Return{Ms: r.Int64()}
		if r.IntN(2) == 0 {
			back.Outcome = &topicrestore.Outcome{}
		}
		return append(i.ReturnRecords(id, back), record.Of(&record.TopicRename{TopicId: id[:], Name: id.String()}))
	default:
		return []*record.Record{trashRecord(id, names[r.IntN(len(names))], r.Int64N(4))}
	}
}

func checkTrashIndexes(t *testing.T, i *Image, names []string) {
	t.Helper()
	var want []*Topic
	livePartitions := 0
	for topic := range i.Topics() {
		if topic.Trashed != nil {
			want = append(want, topic)
		} else {
			livePartitions += len(topic.Partitions)
		}
	}
	slices.SortFunc(want, compareTrashed)
	if !slices.Equal(i.Trash(), want) {
		t.Fatalf("Trash() = %v, want %v", i.Trash(), want)
	}
	if got := i.Live().PartitionCount(); got != livePartitions {
		t.Fatalf("%d live partitions, want %d", got, livePartitions)
	}
	for _, name := range names {
		named := slices.DeleteFunc(slices.Clone(want), func(t *Topic) bool { return t.Trashed.Name != name })
		if got := i.Live().TrashedAs(name); !slices.Equal(got, named) {
			t.Fatalf("TrashedAs(%s) = %v, want %v", name, got, named)
		}
	}
	for n := range byte(12) {
		id := protocol.TopicID{1, n}
		back := i.Return(id)
		if ms, hasOutcome := i.Live().ReturnTime(id); ms != back.Ms || hasOutcome != (back.Outcome != nil) {
			t.Fatalf("ReturnTime(%v) = %d, %t, but Return is %+v", id, ms, hasOutcome, back)
		}
	}
}

func TestTrashIndexesMatchTheTopics(t *testing.T) {
	names := []string{"a", "b", "c"}
	r, i := rand.New(rand.NewPCG(1, 0)), Empty()
	for at := range protocol.Offset(2000) {
		var entry []*record.Record
		for view, n := i, r.IntN(8); n > 0; n-- {
			rs := randomTrashChange(r, view, names)
			view, _ = view.Apply(at, 1, rs)
			entry = append(entry, rs...)
		}
		next, _ := i.Apply(at, 1, entry)
		checkTrashIndexes(t, next, names)
		checkTrashIndexes(t, i, names) // the earlier image is immutable
		i = next
	}
}

func BenchmarkCreateAndDeleteBesideTrash(b *testing.B) {
	for _, size := range []int{0, 5000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			var rs []*record.Record
			for n := range size {
				id := protocol.TopicID{1, byte(n), byte(n >> 8)}
				rs = append(append(rs, creationRecords(id)...), trashRecord(id, id.String(), int64(n)))
			}
			i, _ := Empty().Apply(0, 1, rs)
			id := protocol.TopicID{2}
			creation, deletion := creationRecords(id), []*record.Record{trashRecord(id, "new", int64(size))}
			b.ReportAllocs()
			for b.Loop() {
				created, _ := i.Apply(1, 1, creation)
				created.Apply(2, 1, deletion)
			}
		})
	}
}

func TestAGroupMayHaveTheNameOfAnInternalResource(t *testing.T) {
	owner := protocol.Principal{Type: "User", Name: "alice"}
	for _, group := range []string{
		restoreReturns, restoreSwaps, restoreOrigins, restorePartitions, autoCreated, pins, offsetRetention, storeWriters,
		teamsResource, userGroupsResource,
	} {
		i := Empty()
		i, _ = i.Apply(1, 1, i.FilterOwnerRecords(group, &owner))
		var writers []protocol.ID
		for n := range maxStoreWriters {
			writers = append(writers, protocol.ID{1, byte(n >> 8), byte(n)})
		}
		i, _ = i.Apply(2, 1, i.StoreWriterRecords(2, writers...))
		if got, _ := i.FilterOwner(group); got != owner || len(i.SwappingTopics())+len(i.RestoringTopics()) > 0 {
			t.Errorf("group %s has the owner %v, or a topic is being restored", group, got)
		}
	}
}
