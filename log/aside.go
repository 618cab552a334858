package log

// This file keeps the segments that a tiered log has to give up at once: when it restarts at the tiered end, when it
// is replaced because it is corrupt, and when a load cannot join them to the rest. They may be the last copy of a
// lost object's records, so they are set aside until the store's owner has checked that.

import (
	"fmt"
	"log/slog"
	"math"
	"path"
	"slices"
	"strings"

	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// Aside is a directory of segment files that belong to no log any more. See StoreOptions.SetAside.
type Aside struct {
	Path      string
	Partition protocol.TopicIDPartition
	// The offsets that matter lie in [From, Next). Next is math.MaxInt64 if the log's end could not be read.
	From, Next protocol.Offset

	dir *directory
}

// The name of such a directory is ottla.aside.TOPIC_ID.PARTITION.FROM.NEXT.UNIQUE. It holds ordinary segments
// that no load needs, and earlier releases ignore it, so no feature level gates it.
const asidePrefix = "ottla.aside."

func (l *Log) newAside(from, next protocol.Offset) Aside {
	d, p := l.dir(), protocol.TopicIDPartition{ID: l.id, Partition: l.tp.Partition}
	name := fmt.Sprintf("%s%s.%d.%d.%d.%s", asidePrefix, p.ID, p.Partition, from, next, protocol.NewID())
	return Aside{Path: d.join(name), Partition: p, From: from, Next: next, dir: d}
}

func (d *directory) parseAside(name string) (a Aside, ok bool) {
	rest, ok := strings.CutPrefix(name, asidePrefix)
	topic, numbers, _ := strings.Cut(rest, ".")
	id, err := protocol.ParseID(topic)
	if !ok || err != nil {
		return a, false
	}
	a = Aside{Path: d.join(name), Partition: protocol.TopicIDPartition{ID: protocol.TopicID(id)}, dir: d}
	var unique string
	if _, err = fmt.Sscanf(numbers, "%d.%d.%d.%s", &a.Partition.Partition, &a.From, &a.Next, &unique); err != nil {
		return a, false
	}
	_, err = protocol.ParseID(unique)
	return a, err == nil && strings.HasSuffix(name, "."+unique) // an operator's copy has a longer name
}

// Asides returns what has been set aside in the log directories that are online, also by earlier runs. It does no I/O.
func (s *Store) Asides() (all []Aside) {
	for _, d := range s.dirs {
		if d.err() == nil {
			d.mu.Lock()
			all = append(all, d.contents.asides...)
			d.mu.Unlock()
		}
	}
	return all
}

// Exists returns false if the operator has taken the directory away.
func (a Aside) Exists() bool {
	_, err := a.dir.fs.Stat(a.Path)
	return !gone(err)
}

// Remove deletes the directory in the background. What a stop leaves of it is listed again after the next start.
func (a Aside) Remove() {
	d := a.dir
	d.mu.Lock()
	d.contents.asides = slices.DeleteFunc(d.contents.asides, func(other Aside) bool { return other == a })
	d.mu.Unlock()
	d.removeLater(0, a.Path)
}

func (a Aside) list() {
	a.dir.mu.Lock()
	defer a.dir.mu.Unlock()
	a.dir.contents.asides = append(a.dir.contents.asides, a)
}

// setSegmentsAside closes the segments and durably moves their .log files away, if they may have tiered records in
// [from, next). The caller deletes their other files.
func (l *Log) setSegmentsAside(segs []*segment.Segment, from, next protocol.Offset) error {
	d := l.dir()
	if len(segs) == 0 || !d.store.options.SetAside || !l.config.Load().Tiering.Enabled {
		return nil
	}
	from = max(from, segs[0].Base())
	if from >= next {
		return nil
	}
	a := l.newAside(from, next)
	if err := vfs.AwaitSpace(func() error { return d.fs.MkdirAll(a.Path) }); err != nil {
		return err
	}
	defer a.list()
	if err := d.syncIfSpace(d.path); err != nil {
		return err
	}
	l.writeOutForAside(segs)
	if err := vfs.AwaitSpace(func() error { return a.take(segs) }); err != nil {
		return err
	}
	return d.syncIfSpace(a.Path)
}

// take can be repeated after an error.
func (a Aside) take(segs []*segment.Segment) error {
	for _, s := range segs {
		s.Close()
		if err := a.dir.fs.Rename(s.Name(), path.Join(a.Path, path.Base(s.Name()))); err != nil && !gone(err) {
			return err
		}
	}
	return nil
}

// writeOutForAside writes what still waits in memory. A disk that refuses that must not keep the replica unrepaired.
func (l *Log) writeOutForAside(segs []*segment.Segment) {
	for _, s := range segs {
		if err := s.WriteOut(); err != nil {
			l.dir().logger().Warn("a segment that is set aside lacks its newest records",
				slog.String("segment", s.Name()), slog.Any("error", err))
		}
	}
}

// SetAside is Delete for a tiered log whose records are not known to be in tiered storage. Its directory becomes
// an Aside. After an error the directory may still be the partition's, and the call can be repeated until the
// partition is opened again.
func (s *Store) SetAside(l *Log) error { return s.delete([]*Log{l}, s.options.SetAside) }

// setDirectoryAside durably renames the directory of a log that is being deleted. segs is empty unless it was loaded.
func (l *Log) setDirectoryAside(segs []*segment.Segment) error {
	var from, next protocol.Offset
	if len(segs) > 0 {
		from, next = segs[0].Base(), protocol.Offset(l.end.Load())
	} else {
		from, next = l.firstBaseOnDisk(), math.MaxInt64
	}
	d, a := l.dir(), l.newAside(from, next)
	err := d.renameOwned(l.tp, a.Path)
	if err == nil {
		a.list()
		err = d.syncIfSpace(d.path)
	}
	if err != nil && !gone(err) {
		return d.deletionFailed(err)
	}
	return nil
}

// firstBaseOnDisk returns 0 if the partition's directory has no segment, or cannot be read.
func (l *Log) firstBaseOnDisk() protocol.Offset {
	entries, err := l.dir().fs.ReadDir(l.path())
	if err != nil {
		return 0
	}
	for _, e := range entries { // sorted by name, and so by offset
		if base, suffix, ok := segment.ParseName(e.Name()); ok && suffix == segment.LogSuffix {
			return base
		}
	}
	return 0
}
