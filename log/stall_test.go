package log

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/vfs"
)

func TestADirectoryContainsThePathsJoinedToIt(t *testing.T) {
	for _, name := range []string{".", "data", "./data/", "/data", "/data/", "../data"} {
		d := &directory{path: name, store: &Store{}}
		if !d.contains(name) || !d.contains(d.join("orders-0/segment")) {
			t.Errorf("%q does not contain itself and its files", name)
		}
		if d.contains("/data2/orders-0") || d.contains(d.join("../data2/orders-0")) {
			t.Errorf("%q contains a sibling's file", name)
		}
	}
}

func TestAFileBelongsToTheInnermostDirectory(t *testing.T) {
	s := &Store{}
	outer, inner := &directory{path: "/data", store: s}, &directory{path: "/data/disk2", store: s}
	s.dirs = []*directory{outer, inner}
	for _, d := range s.dirs {
		name := d.join("orders-0/segment")
		if outer.contains(name) != (d == outer) || inner.contains(name) != (d == inner) {
			t.Errorf("%s is not attributed to %s alone", name, d.path)
		}
	}
}

func TestEachStalledDirectoryReportsItsOwnStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Store{watch: vfs.NewWatch(vfs.NewMem())}
		s.dirs = []*directory{{path: "a", store: s}, {path: "b", store: s}, {path: "c", store: s}}
		released := make(chan error)
		defer close(released)
		for _, d := range s.dirs {
			go s.watch.Track("fsync", d.join("segment"), func() error { return <-released })
			time.Sleep(3 * time.Second)
		}
		for i, want := range []time.Duration{9 * time.Second, 6 * time.Second, 0} {
			if got := s.dirs[i].stallIn(); got != want {
				t.Errorf("%s has been stalled for %s, want %s", s.dirs[i].path, got, want)
			}
		}
	})
}
