package log

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// stale is a partition's outdated copy in one log directory. It is left when a replaced disk comes back, or by a crash
// during a move between log directories.
type stale struct {
	dir *directory
	tp  protocol.TopicPartition
}

var metadataLog = protocol.TopicPartition{Topic: protocol.MetadataTopic}

// placement decides which log directory holds each partition. Store.mu guards it.
type placement struct {
	store     *Store
	preferred map[protocol.TopicPartition]protocol.DirectoryID // for partitions that are not on this node yet
	slow      []protocol.DirectoryID                           // see Store.SetSlow
	moves     map[protocol.TopicPartition]*move                // in progress
	stale     []stale                                          // copies that are to be removed
}

// choose returns the log directory that has the partition. If several do, it is the one that the cluster names in
// known. If none does, it is known, or else the one with the fewest partitions. The caller holds mu.
func (p *placement) choose(known protocol.DirectoryID, tp protocol.TopicPartition, id protocol.TopicID) (*directory, error) {
	var found, lost []*directory
	var best *directory
	var fewest int64
	for _, d := range p.store.dirs {
		d.mu.Lock()
		onDisk, ok := d.contents.partitions[tp]
		_, listed := d.manifest.listed[tp]
		n := int64(max(len(d.contents.partitions), len(d.logs))) // few are in one of them alone
		if d.logs[metadataLog] != nil {
			n-- // as Apache Kafka counts
		}
		d.mu.Unlock()
		n += p.penalty(d) * math.MaxInt32
		switch {
		case ok && !onDisk.IsZero() && onDisk != id:
			return nil, protocol.Errorf(kerr.InconsistentTopicID,
				"partition directory %s belongs to topic id %s, not %s", d.join(tp.String()), onDisk, id)
		case ok:
			found = append(found, d)
		case listed:
			lost = append(lost, d)
		case d.err() == nil && (known.IsZero() || known == d.meta.DirectoryID) && (best == nil || n < fewest):
			best, fewest = d, n
		}
	}
	switch {
	case len(found) > 0:
		return p.newest(known, tp, found, lost)
	case len(lost) > 0:
		return lost[0], nil
	case best != nil:
		return best, nil
	case !known.IsZero():
		return nil, storageError(fmt.Errorf("log directory %s is not online", known))
	}
	return nil, storageError(errors.New("no log directory is online"))
}

// penalty ranks the directories for a new replica. One with a higher rank gets it only if no other is online. The
// caller holds mu.
func (p *placement) penalty(d *directory) int64 {
	switch {
	case len(p.store.dirs) == 1:
	case p.store.options.Cordoned != nil && p.store.options.Cordoned(d.path):
		return 3
	case d.space.refusal.Load() != nil:
		return 2
	case slices.Contains(p.slow, d.meta.DirectoryID):
		return 1
	}
	return 0
}

// SetSlow names the directories that the cluster has marked slow. New replicas avoid them.
func (s *Store) SetSlow(dirs []protocol.DirectoryID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.placement.slow = dirs
}

// newest returns the log directory with the current copy, and has the other copies and manifest entries removed.
func (p *placement) newest(known protocol.DirectoryID, tp protocol.TopicPartition, found, lost []*directory) (*directory, error) {
	current := found[0]
	for _, d := range found {
		if d.meta.DirectoryID == known {
			current = d
		}
	}
	if len(found) > 1 && current.meta.DirectoryID != known {
		return nil, storageError(fmt.Errorf(
			"the partition is in both %s and %s, and the cluster metadata names neither: %w", found[0].path,
			found[1].path, errMismatch))
	}
	for _, d := range append(found, lost...) {
		if d != current {
			p.stale = append(p.stale, stale{d, tp})
			p.store.wakeHousekeeper()
		}
	}
	return current, nil
}

// removeStale removes the copies that newest has found.
func (s *Store) removeStale() {
	s.mu.Lock()
	list := s.placement.stale
	s.placement.stale = nil
	s.mu.Unlock()
	for _, f := range list {
		if f.dir.err() != nil {
			continue
		}
		f.dir.start()
		s.logger.Info("removing stale replica: another log directory has the current copy",
			slog.String("partition", f.tp.String()), slog.String("directory", f.dir.path))
		if err := f.dir.deletePartitionDirs(f.tp); err != nil {
			s.logger.Error("cannot remove stale replica", slog.String("partition", f.tp.String()),
				slog.String("directory", f.dir.path), slog.Any("error", err))
		}
		f.dir.reportFailure()
	}
}
