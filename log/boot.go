package log

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"slices"

	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
)

// boot tells what an unclean stop may have taken. In the same run of the machine only the process died, and every byte that it wrote is in the page cache. In another one, or when
// that is not known, there was a power cut: what was not durable may be anything. The directory's mutex guards the suspects.
type boot struct {
	id       string                               // of this run of the machine; empty if it is not known
	mount    string                               // see remounted; empty if it is not known
	noted    bool                                 // the mount file has mount
	same     bool                                 // the directory was changed last in this run, and not remounted since
	fresh    bool                                 // it was changed last in another one: the page cache has nothing of an earlier process
	suspects map[protocol.TopicPartition]struct{} // not recovered since a power cut, whatever has happened since
	broker   protocol.BrokerEpoch                 // see Store.Previous; -1: none
	changed  bool                                 // broker or suspects are not those of the file
}

// readBoot compares the run of the machine with the one that the directory remembers. A file that cannot be believed is as good as none. stopped is the epoch of the broker that a clean stop has ended; -1: none.
func (d *directory) readBoot(stopped protocol.BrokerEpoch) error {
	d.boot = boot{id: vfs.BootID(d.fs), suspects: map[protocol.TopicPartition]struct{}{}, broker: stopped}
	remounted, err := d.remounted()
	if err != nil {
		return err
	}
	last, err := checkpoint.ReadBoot(d.fs, d.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case errors.Is(err, checkpoint.ErrMalformed):
		d.logger().Warn("cannot read the previous boot id; an unclean shutdown is treated as a power loss",
			slog.String("directory", d.path), slog.Any("error", err))
		return nil
	case err != nil:
		return err
	}
	d.boot.fresh = d.boot.id != "" && d.boot.id != last.ID
	sameBoot := d.boot.id != "" && d.boot.id == last.ID
	if sameBoot && remounted && !d.clean {
		d.logger().Warn("file system was remounted after an unclean shutdown; recovering as after a power loss",
			slog.String("directory", d.path))
	}
	if d.boot.same = sameBoot && !remounted; d.boot.same {
		for _, tp := range last.Suspects {
			d.boot.suspects[tp] = struct{}{}
		}
		if !d.clean {
			d.boot.broker = last.Broker
		}
	}
	return nil
}

// remounted tells whether the file system may have been unmounted since the directory was last
// changed. A volume that is detached loses its unsynced pages although the boot id stays the same.
// Without a mount file, which older versions do not write, the boot id alone decides.
//
// A remount does not set boot.fresh: some file systems get a new mount id while their page cache
// lives on, and recovery must still rewrite the pages that a failed fsync has left there.
func (d *directory) remounted() (bool, error) {
	if d.boot.id == "" {
		return false, nil
	}
	if id := d.store.options.FS.MountID(d.path); id != "" {
		d.boot.mount = d.boot.id + " " + id
	}
	last, err := checkpoint.ReadMount(d.fs, d.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case errors.Is(err, checkpoint.ErrMalformed):
		return true, nil
	case err != nil:
		return false, err
	}
	d.boot.noted = last == d.boot.mount
	return !d.boot.noted, nil
}

// previous is the oldest epoch of all directories with partitions: one that was offline meanwhile may have met a power cut.
func (s *Store) previous() protocol.BrokerEpoch {
	var all []protocol.BrokerEpoch
	for _, d := range s.dirs {
		if d.err() == nil && len(d.contents.partitions) > 0 {
			all = append(all, d.boot.broker)
		}
	}
	if len(all) == 0 {
		return -1
	}
	return slices.Min(all)
}

// Previous is the epoch of an earlier process of this node as a broker since which nothing that was written has been lost: processes were stopped or killed, and no power cut has met the page cache. -1 if there is none.
// It is that of the store's opening.
func (s *Store) Previous() protocol.BrokerEpoch { return s.before }

// Registered takes the epoch of this process as a broker: the cluster knows by now what was lost before. It is on disk at the next checkpoint; who is killed earlier may say that more was lost.
func (s *Store) Registered(as protocol.BrokerEpoch) {
	for _, d := range s.dirs {
		d.mu.Lock()
		news := d.boot.broker != as
		d.boot.broker, d.boot.changed = as, d.boot.changed || news
		d.mu.Unlock()
		if news && d.boot.id != "" {
			d.checkpoints.markDirty()
		}
	}
}

// noteBoot makes this run of the machine the one in which the directory was changed last; before the first change. Until they are recovered, the partitions that a power cut
// has met stay suspects: this process may die as well before it comes to them.
func (d *directory) noteBoot() error {
	if d.boot.id == "" || d.boot.same && (d.boot.noted || d.boot.mount == "") {
		return nil
	}
	d.mu.Lock()
	if !d.clean && !d.boot.same {
		for tp := range d.contents.partitions {
			d.boot.suspects[tp] = struct{}{}
		}
	}
	d.boot.changed = true
	d.mu.Unlock()
	err := d.writeBoot()
	if err != nil && isTransient(err) {
		// The old note stays, and says at worst that there was a power cut. The next checkpoint tries again.
		d.logger().Warn("cannot record the boot id; retrying at the next checkpoint", slog.String("directory", d.path),
			slog.Any("error", err))
		d.checkpoints.dirty.Store(true)
		return nil
	}
	return err
}

// writeBoot writes down what has changed.
func (d *directory) writeBoot() error {
	d.mu.Lock()
	changed, now := d.boot.changed, checkpoint.Boot{ID: d.boot.id, Broker: d.boot.broker, Suspects: slices.Collect(maps.Keys(d.boot.suspects))}
	d.boot.changed = false
	d.mu.Unlock()
	if !changed || now.ID == "" {
		return nil
	}
	// Recovery trusts the high watermark of a log that is no longer a suspect, and its load may have lowered that.
	err := d.checkpoints.writeLowered()
	if err == nil {
		err = checkpoint.WriteBoot(d.fs, d.path, now)
	}
	if err == nil && !d.boot.noted && d.boot.mount != "" {
		// Second, so that a crash in between cannot hide a remount whose suspects are not on disk.
		err = checkpoint.WriteMount(d.fs, d.path, d.boot.mount)
		d.boot.noted = err == nil
	}
	if err != nil {
		d.mu.Lock()
		d.boot.changed = true
		d.mu.Unlock()
	}
	return err
}

// wholeCache tells whether all that was ever written to the partition's files can be read: since the last time that it was known to be whole, only processes died.
func (d *directory) wholeCache(tp protocol.TopicPartition) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, suspect := d.boot.suspects[tp]
	return d.boot.same && !suspect
}

// suspected tells whether a power cut may have taken from a partition what this process has not looked at yet.
func (d *directory) suspected(tp protocol.TopicPartition) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, suspect := d.boot.suspects[tp]
	return suspect
}

// markRecovered takes a partition off the suspects: what it has now was read and checked, and what was cut is durably
// gone.
func (d *directory) markRecovered(tp protocol.TopicPartition) {
	d.mu.Lock()
	_, suspect := d.boot.suspects[tp]
	if suspect {
		delete(d.boot.suspects, tp)
		d.boot.changed = true
	}
	d.mu.Unlock()
	if suspect && d.boot.id != "" {
		d.checkpoints.markDirty()
	}
}
