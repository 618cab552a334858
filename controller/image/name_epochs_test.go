package image

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"

	"ottla/controller/record"
	"ottla/protocol"
)

func TestDeletedTopicsLeaveTheirEpochsInLittleSpace(t *testing.T) {
	i, _ := Empty().Apply(0, 1, []*record.Record{
		record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.LevelOfSafeDefaults)}),
	})
	slotOf := func(name string) uint32 { return crc32.ChecksumIEEE([]byte(name)) % 16384 }
	random, want := rand.New(rand.NewPCG(1, 0)), map[uint32]protocol.LeaderEpoch{}
	const topics = 5000
	for n := range topics {
		name, id, epoch := fmt.Sprint("topic-", n), protocol.TopicID{1, byte(n), byte(n >> 8)}, random.Int32N(20)
		i, _ = i.Apply(protocol.Offset(n+1), 1, []*record.Record{
			record.Of(&record.Topic{Name: name, Id: id[:]}),
			record.Of(&record.Partition{TopicId: id[:], Replicas: []int32{1}, LeaderEpoch: epoch}),
			record.Of(&record.TopicDeletion{TopicId: id[:]}),
		})
		want[slotOf(name)] = max(want[slotOf(name)], protocol.LeaderEpoch(epoch+1))
	}
	for n := range 2 * topics { // also names that no topic has had
		name := fmt.Sprint("topic-", n)
		if got := i.FirstLeaderEpoch(name); got != want[slotOf(name)] {
			t.Fatalf("%s begins at epoch %d, want %d", name, got, want[slotOf(name)])
		}
	}
	size := 0
	for _, row := range i.Config(nameEpochs.scope, nameEpochs.name) {
		size += len(row)
	}
	if size > 40<<10 {
		t.Errorf("the epochs take %d bytes", size)
	}
}
