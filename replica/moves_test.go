package replica

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/log"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

// TestWhereAReplicaIsToBegin: in the log directory that was asked for before it came. Of partitions that are nowhere nothing is remembered, as there could be any number of them.
func TestWhereAReplicaIsToBegin(t *testing.T) {
	store, err := log.OpenStore(log.StoreOptions{FS: vfs.NewMem(), Dirs: []string{"first", "second"}, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Format("c", me, protocol.NewID()); err != nil {
		t.Fatal(err)
	}
	b := &broker{Manager: New(Options{Store: store, Broker: me, Logger: quiet, Settings: func() config.Values { return config.Values{} }}), store: store, image: image.Empty()}
	b.apply(topicOn("there", 1, []int32{2}, []int32{2}, 2)...)
	for _, name := range []string{"there", "absent"} {
		if err := b.MoveTo(protocol.TopicPartition{Topic: name}, store.Directories()[1]); !errors.Is(err, kerr.ReplicaNotAvailable) {
			t.Errorf("%s: %v", name, err)
		}
	}
	b.apply(deletion("there"))
	b.apply(topic("there", 1)...)
	b.apply(topic("absent", 1)...)
	for name, want := range map[string]int{"there": 1, "absent": 0} {
		if got := b.leader(t, name, 0).log.DirectoryID(); got != store.Directories()[want] {
			t.Errorf("%s is in %s", name, got)
		}
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}
