package quorum

// This file keeps the metadata small enough for other nodes, which accept a snapshot of at most 256 MiB.

import (
	"slices"

	"ottla/controller/image"
)

const (
	// fullSnapshotBytes is the size from which new partitions are refused. The rest of the 256 MiB is for what is
	// created before the next snapshot shows the size, and for other kinds of metadata.
	fullSnapshotBytes = 224 << 20
	// remeasureBytes is the least amount of log between two snapshots that are written only for their size.
	remeasureBytes = 8 << 20
)

func (s *snapshotState) full() bool { return s.size >= fullSnapshotBytes }

// noteGrowth asks for a snapshot if the metadata may have become full, or is full and has changed in size.
func (s *snapshotState) noteGrowth(d *image.Delta, aclsChanged bool) {
	if s.full() {
		purged := slices.ContainsFunc(d.Topics, func(c image.TopicChange) bool { return c.New == nil })
		s.wanted = s.wanted || purged || len(d.Configs) > 0 || aclsChanged
	} else if s.bytes >= max(fullSnapshotBytes-s.size, remeasureBytes) {
		s.wanted = true
	}
}

func (q *Machine) noteSnapshotSize(size int64) {
	q.snapshot.size = size
	q.o.Metrics.snapshotSize.Set(float64(size))
	if q.snapshot.full() {
		q.o.Logger.Error("the cluster metadata is nearly too large: new partitions are refused, and beyond 256 MiB "+
			"nodes cannot fetch it; delete and purge unused topics, or delete configs and ACLs", "bytes", size)
	}
}
