package replica

import (
	"errors"
	"slices"
	"testing"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/log"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

// reports is a controller that notes which replicas a broker has reported a directory for.
type reports struct{ replicas []protocol.TopicIDPartition }

func (*reports) AlterISR([]Proposal, func([]error, error)) {}

func (r *reports) Assign(_ protocol.DirectoryID, replicas []protocol.TopicIDPartition, done func([]error, error)) {
	r.replicas = append(r.replicas, replicas...)
	done(make([]error, len(replicas)), nil)
}

// The broker opens both replicas before its registration marks them. Reporting the one that it has
// opened anew would make that the leader, empty.
func TestOnlyAnUnlocatedReplicaThatIsOnDiskIsReported(t *testing.T) {
	disk, directory, process := vfs.NewMem(), protocol.DirectoryID{0: 1}, protocol.ID{0: 2}
	err := errors.Join(disk.MkdirAll("data/t-1"), checkpoint.WritePartition(disk, "data/t-1", topicID("t")))
	if err != nil {
		t.Fatal(err)
	}
	store, err := log.OpenStore(log.StoreOptions{FS: disk, Dirs: []string{"data"}, Logger: quiet})
	if err == nil {
		err = store.Format("cluster", me, directory)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	controller := &reports{}
	b := &broker{image: image.Empty(), Manager: New(Options{
		Store: store, Broker: me, Incarnation: process, Controller: controller, Logger: quiet,
		Settings: func() config.Values { return config.Values{} },
	})}
	registration := func(incarnation protocol.ID, fenced bool) *record.Record {
		return record.Of(&record.BrokerRegistration{
			Id: int32(me), IncarnationId: incarnation[:], Directories: directory[:], Fenced: fenced,
		})
	}
	id := topicID("t")
	mark := func(partition int32) *record.Record {
		return record.Of(&record.PartitionChange{TopicId: id[:], Partition: partition, Directories: image.Unlocated[:]})
	}
	for _, records := range [][]*record.Record{
		append(topicOn("t", 2, []int32{int32(me)}, []int32{int32(me)}, -1), registration(protocol.ID{0: 3}, true)),
		{registration(process, true)},
		{mark(0), mark(1)},
		{registration(process, false)},
	} {
		b.apply(records...)
		b.Step(time.Now())
	}
	want := []protocol.TopicIDPartition{{ID: id, Partition: 1}}
	if !slices.Equal(slices.Compact(controller.replicas), want) {
		t.Errorf("reported %v, want %v", controller.replicas, want)
	}
}
