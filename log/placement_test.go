package log

import (
	"errors"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/vfs"
	"ottla/protocol"
)

// TestAPartitionIsWhereItIsKnownToBe: in a directory that comes back after the partition has begun anew in another one lies what is stale. While the directory is gone that a partition is known to be in, it begins nowhere.
func TestAPartitionIsWhereItIsKnownToBe(t *testing.T) {
	disk := vfs.NewFaulty(vfs.NewMem())
	tp := protocol.TopicPartition{Topic: "t"}
	open := func() *Store {
		t.Helper()
		s := openStore(t, disk, "first", "second")
		if err := s.Format("c", 1, protocol.NewID()); err != nil {
			t.Fatal(err)
		}
		return s
	}
	in := func(s *Store, dir protocol.DirectoryID) *Log {
		t.Helper()
		l, err := s.OpenIn(dir, tp, protocol.TopicID{1}, DefaultConfig(), NopObserver{})
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	s := open()
	ids := s.Directories()
	l := in(s, ids[1])
	mustAppend(t, l, records(0, "old"), 0)
	if err := errors.Join(l.Flush(), s.Close()); err != nil || l.DirectoryID() != ids[1] {
		t.Fatal(err, l.dir().path)
	}

	disk.Set(vfs.Rule{Ops: ^vfs.Op(0), Path: "second", Err: syscall.EIO})
	s = open()
	if got := s.Directories(); len(got) != 1 || got[0] != ids[0] {
		t.Fatalf("online are %v", got)
	}
	if _, err := s.OpenIn(ids[1], tp, protocol.TopicID{1}, DefaultConfig(), NopObserver{}); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("opened without its directory: %v", err)
	}
	l = in(s, protocol.DirectoryID{}) // the cluster has given it up there
	mustAppend(t, l, records(0, "a"), 0)
	mustAppend(t, l, records(0, "b"), 0)
	if err := errors.Join(l.Flush(), s.Close()); err != nil {
		t.Fatal(err)
	}

	disk.Set()
	s = open()
	if _, err := s.Open(tp, protocol.TopicID{1}, DefaultConfig(), NopObserver{}); !errors.Is(err, errMismatch) {
		t.Errorf("opened one of two: %v", err)
	}
	if l = in(s, ids[0]); l.LogEndOffset() != 2 {
		t.Errorf("the log ends at %d", l.LogEndOffset())
	}
	s.removeStale()
	if f := s.PartitionDirs(); len(f) != 1 || f[0].Directory != "first" {
		t.Errorf("left are %+v", f)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}
