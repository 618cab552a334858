package log

import (
	"io/fs"
	"slices"

	"ottla/protocol"
)

// InTheWay returns, for each open log that has failed to create its directory, the path of what still has its name.
// It reads a log directory only if there was such a failure.
func (s *Store) InTheWay() map[protocol.TopicPartition]string {
	paths := map[protocol.TopicPartition]string{}
	for _, d := range s.dirs {
		var entries []fs.DirEntry
		for key := range d.contents.inTheWay.Range {
			tp := key.(protocol.TopicPartition)
			if entries == nil {
				entries, _ = d.fs.ReadDir(d.path) // the next write reports a directory that fails
			}
			d.mu.Lock()
			isOpen := d.logs[tp] != nil
			d.mu.Unlock()
			exists := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == tp.String() })
			if owned, _ := d.owns(tp); owned || !exists {
				d.contents.inTheWay.Delete(tp)
			} else if isOpen {
				paths[tp] = d.join(tp.String())
			}
		}
	}
	return paths
}
