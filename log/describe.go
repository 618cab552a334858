package log

import (
	"maps"
	"slices"

	"ottla/log/producer"
	"ottla/protocol"
)

// DirectoryInfo is what is shown of one log directory.
type DirectoryInfo struct {
	Path        string
	ID          protocol.DirectoryID
	Err         error // why it is offline; then there is nothing else
	Total, Free int64 // bytes of its file system, and those that this process may still write; -1: unknown
	Logs        []LogInfo
}

// LogInfo is what is shown of one open log.
type LogInfo struct {
	Partition protocol.TopicPartition
	Size      int64 // bytes of all segments
	// Uncompacted is why compaction has set the log aside; nil: it has not.
	Uncompacted *Uncompacted
}

// Describe looks at every log directory. It asks the file systems, and loads logs that nobody has used yet: it is for operators.
func (s *Store) Describe() []DirectoryInfo {
	list := make([]DirectoryInfo, 0, len(s.dirs))
	for _, d := range s.dirs {
		i := DirectoryInfo{Path: d.path, ID: d.meta.DirectoryID, Err: d.err(), Total: -1, Free: -1}
		if i.Err != nil {
			list = append(list, i)
			continue
		}
		if space, err := d.fs.Space(d.path); err == nil {
			i.Total, i.Free = space.Total, space.Free
		}
		i.Logs = d.describeLogs(true)
		list = append(list, i)
	}
	return list
}

// DescribeLoaded is Describe without I/O. It leaves out the free space, and the logs that are not loaded yet.
func (s *Store) DescribeLoaded() []DirectoryInfo {
	list := s.Paths()
	for i, d := range s.dirs {
		if list[i].Err == nil {
			list[i].Logs = d.describeLogs(false)
		}
	}
	return list
}

func (d *directory) describeLogs(load bool) (all []LogInfo) {
	d.mu.Lock()
	logs := slices.Collect(maps.Values(d.logs))
	d.mu.Unlock()
	for _, l := range logs {
		if load || l.status.loaded.Load() {
			all = append(all, LogInfo{l.tp, l.Size(), l.cleaning.failure.Load()})
		}
	}
	return all
}

// SizesOf returns the bytes of each log whose topic is wanted, without trimmed records. Those stay on the disk until
// their segment goes, so a log counts at least half of its size there, and SizesOf then hastens that segment's end.
// It loads those logs, and no others.
func (s *Store) SizesOf(wanted func(protocol.TopicID) bool) map[protocol.TopicIDPartition]int64 {
	sizes := map[protocol.TopicIDPartition]int64{}
	for _, d := range s.dirs {
		d.mu.Lock()
		logs := slices.Collect(maps.Values(d.logs))
		d.mu.Unlock()
		for _, l := range logs {
			if id := l.TopicID(); d.err() == nil && wanted(id) {
				untrimmed, size := l.untrimmedSize(), l.Size()
				if size-untrimmed > max(untrimmed, minReclaimBytes) {
					l.reclaimTrimmed()
				}
				partition := protocol.TopicIDPartition{ID: id, Partition: l.TopicPartition().Partition}
				sizes[partition] = max(untrimmed, size/2)
			}
		}
	}
	return sizes
}

// untrimmedSize is Size without what lies before the log start offset, as precisely as the index tells.
func (l *Log) untrimmedSize() (size int64) {
	start := l.LogStartOffset()
	if start >= l.LogEndOffset() {
		return 0
	}
	segs := *l.segments.Load()
	for _, s := range segs[max(0, segmentAt(segs, start)):] {
		size += s.Size()
		if s.Base() >= start {
			continue
		}
		if at, err := s.Floor(start); err == nil { // a segment whose index cannot be read counts whole
			size -= at.Position
		}
	}
	return size
}

// Paths is Describe without what has to be looked at.
func (s *Store) Paths() (list []DirectoryInfo) {
	for _, d := range s.dirs {
		list = append(list, DirectoryInfo{Path: d.path, ID: d.meta.DirectoryID, Err: d.err(), Total: -1, Free: -1})
	}
	return list
}

// Producers are the idempotent producers that the log remembers, by id.
func (l *Log) Producers() ([]producer.Info, error) {
	if err := l.ensureLoaded(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Describe(), nil
}

// OpenTransactions returns those of Producers that have a transaction open. It is cheap if there is none.
func (l *Log) OpenTransactions() ([]producer.Info, error) {
	if err := l.ensureLoaded(); err != nil || l.transactions.unstable.Load() == nil {
		return nil, err
	}
	all, err := l.Producers()
	return slices.DeleteFunc(all, func(p producer.Info) bool { return p.TxnFirst < 0 }), err
}
