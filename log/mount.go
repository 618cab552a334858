package log

import (
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"strings"

	"ottla/log/checkpoint"
	"ottla/log/redo"
)

// manyFiles is the most files that a pass syncs one by one if the directory has a file system to itself.
// Beyond it, one syncfs is faster on a local disk.
const manyFiles = 32

// isOwnEntry tells whether a Store writes exactly this name in a log directory. IsStoreEntry lets commands delete by
// it, so it must not match a name that a person may choose, such as ottla.properties.
func isOwnEntry(name string) bool {
	_, partition := parsePartitionDir(name)
	_, future := parseFuture(name)
	return partition || future || isDeletedDirName(name) || slices.Contains([]string{
		lockName, ballastName, probeName, localStartsName, redo.Names[0], redo.Names[1],
		checkpoint.BootName, checkpoint.MountName, checkpoint.ClockName, checkpoint.ManifestName, checkpoint.MetaName,
		checkpoint.CleanShutdownName, checkpoint.SecretName, checkpoint.OldKeysName, checkpoint.JoiningName,
		checkpoint.RecoveryPoints, checkpoint.LogStarts, checkpoint.Cleaned, checkpoint.HighWatermarks,
	}, strings.TrimSuffix(name, ".tmp"))
}

// looksForeign tells whether an entry of a log directory seems to be another program's. A mistake costs only speed.
func looksForeign(e fs.DirEntry) bool {
	name := e.Name()
	return !isOwnEntry(name) && !strings.HasPrefix(name, "ottla.") && name != "lost+found" && name != "quorum"
}

// leaveSharedMount stops the use of syncfs outside bursts, and returns true, if entries include one of another
// program. syncfs would wait for that program's files and report their errors.
func (d *directory) leaveSharedMount(entries []fs.DirEntry) bool {
	foreign := slices.IndexFunc(entries, looksForeign)
	if d.flusher.mount == nil || foreign < 0 {
		return false
	}
	d.logger().Info("log directory shares its file system with other files: using syncfs only for bursts",
		slog.String("directory", d.path), slog.String("entry", entries[foreign].Name()))
	_ = d.flusher.mount.Close() // nothing is written through it
	d.flusher.mount = nil
	return true
}

// mayBeForeign tells whether an error of SyncAll may be that of a file which another program has put on
// the file system since the directory was opened. If so, the directory uses syncfs only for bursts.
func (d *directory) mayBeForeign(err error) bool {
	if failed, ok := errors.AsType[*fs.PathError](err); !ok || failed.Op != "syncfs" {
		return false
	}
	entries, err := d.fs.ReadDir(d.path)
	return err == nil && d.leaveSharedMount(entries)
}

// syncMany syncs the records of all logs at once, if they have many files. An error fails every log.
func (d *directory) syncMany(work []flush) {
	var descriptors []uintptr
	for i := range work {
		for _, h := range work[i].files {
			fd, ok := h.FD()
			if !ok {
				return
			}
			descriptors = append(descriptors, fd)
		}
	}
	if len(descriptors) <= manyFiles {
		return
	}
	err := d.flusher.mount.SyncAll(descriptors)
	d.metrics().syncedFileSystem()
	if d.mayBeForeign(err) {
		return // each log syncs its own files, which reports their errors
	}
	for i := range work {
		if w := &work[i]; w.err == nil { // else the redo log has failed for it
			w.recordsSynced, w.err, w.syncFailed = true, err, err != nil
		}
	}
}

// checkJournal has the syncs of a pass count only if the file system still writes its journal: see vfs.Journal.
func (d *directory) checkJournal(work []flush) {
	if d.flusher.journal == nil {
		return
	}
	err := d.flusher.journal.Check()
	if err == nil {
		return
	}
	for i := range work {
		if work[i].err == nil || work[i].retry {
			work[i].err, work[i].retry, work[i].syncFailed = err, false, true
		}
	}
}
