package log

import "time"

// DiskKind is what a log directory takes its disk for. It decides how the directory writes.
type DiskKind string

// The kinds of disks. The last two apply under the present load.
const (
	LocalDisk        DiskKind = "local"
	RemoteDisk       DiskKind = "remote"
	ShortOfBandwidth DiskKind = "short of bandwidth"
	ShortOfRequests  DiskKind = "short of requests"
)

// DiskUsage is the state of a log directory's file system at the store's last check, which is at most
// ten seconds old while the disk responds.
type DiskUsage struct {
	Path        string
	Total, Free int64 // bytes; both 0 if unknown
	FreeMin     int64 // DiskSpaceOptions.FreeMin as it applies to this file system
	Full        bool  // appends of clients are refused
	Stalled     time.Duration
	Err         error // why the directory is offline
	Kind        DiskKind
	RoundTrip   time.Duration // of the smallest write; 0 if unknown
}

// Usage describes every log directory from memory, so it returns even if a disk hangs.
func (s *Store) Usage() []DiskUsage {
	all := make([]DiskUsage, len(s.dirs))
	for i, d := range s.dirs {
		total := d.space.total.Load()
		all[i] = DiskUsage{
			Path: d.path, Total: total, Free: d.space.free.Load(), FreeMin: d.space.freeMin(total),
			Full: d.space.refusal.Load() != nil, Stalled: d.stallIn(), Err: d.err(),
		}
		all[i].Kind, all[i].RoundTrip = d.disk.kind()
	}
	return all
}

// DefaultFreeMin is the free space that a store keeps by default on a file system of total bytes.
func DefaultFreeMin(total int64) int64 { return min(defaultFreeMin, total/freeMinShare) }
