package decide

import (
	"slices"
	"testing"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

func TestUncleanElectionSkipsAReplicaThatWasNeverInSync(t *testing.T) {
	c := newCluster(t)
	c.env.Static = uncleanSettings
	c.run("feature ottla.metadata level=4")
	c.run("controller 9")
	c.run("register 2 incarnation=1\n  ottla.metadata min=1 max=4")
	id, unknown := protocol.TopicID{1}, protocol.DirectoryID{}
	offline := func(partition int32, survivor protocol.DirectoryID) *record.Record {
		return record.Of(&record.Partition{
			TopicId: id[:], Partition: partition, Replicas: []int32{1, 2}, Isr: []int32{1}, Leader: -1,
			Directories: slices.Concat(unknown[:], survivor[:]),
		})
	}
	topic := record.Of(&record.Topic{Name: "t", Id: id[:]})
	c.write([]*record.Record{topic, offline(0, image.Copying), offline(1, unknown)})

	_, got := ElectUnclean(c.env, c.live)
	want := []UncleanElection{{Partition: protocol.TopicPartition{Topic: "t", Partition: 1}, Leader: 2}}
	if !slices.Equal(got, want) {
		t.Errorf("elections %v, want %v", got, want)
	}
}
