package runtime

import (
	"cmp"
	"maps"
	"slices"
	"sync"
)

// LoadFailure is a partition of an internal topic that this broker leads and cannot load.
type LoadFailure struct {
	Topic     string
	Partition int32
	Err       error // of the latest attempt
}

// loadFailures has a partition from a failed load until one succeeds or the broker stops leading it.
// It is safe for concurrent use.
type loadFailures struct {
	topic string

	mu          sync.Mutex
	byPartition map[int32]LoadFailure
}

func (f *loadFailures) set(partition int32, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.byPartition[partition] = LoadFailure{f.topic, partition, err}
}

func (f *loadFailures) clear(partition int32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byPartition, partition)
}

// LoadFailures returns the partitions that the coordinator cannot load at present, in ascending order.
func (m *Metrics) LoadFailures() []LoadFailure {
	m.failing.mu.Lock()
	defer m.failing.mu.Unlock()
	return slices.SortedFunc(maps.Values(m.failing.byPartition), func(a, b LoadFailure) int {
		return cmp.Compare(a.Partition, b.Partition)
	})
}

// loadFailed records why a leadership's log does not load, unless that leadership has ended.
func (s *shard[M]) loadFailed(l *leadership, err error) {
	s.runtime.Metrics.loadFailed()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == l {
		s.runtime.Metrics.failing.set(s.id, err)
	}
}
