package vfs

// Barrier makes all files and names of a file system durable at once. Unlike a Mount, the file system
// may be shared with other programs. A Barrier serves one burst of writes and is then closed.
type Barrier interface {
	// Covers tells whether a directory is on the barrier's file system.
	Covers(dir string) bool
	// Unwritten is an upper bound of the bytes that Sync would wait for, those of other programs included.
	// It is math.MaxInt64 if there is no reliable figure.
	Unwritten() int64
	// Sync makes durable all names, and all bytes that were written since the barrier was opened.
	// Its error may be that of any file. Each open file keeps its own error for its next sync.
	Sync() error
	// Confirm, after a successful Sync, stands for SyncData of a file that has been open since before its
	// unsynced writes. It covers the bytes that were written before Sync. An error is the file's own.
	Confirm(f File) error
	Close() error
}

// OpenBarrier returns nil while there are rules, which a barrier would bypass.
func (f *Faulty) OpenBarrier(name string) Barrier {
	if f.any(func(*Rule) bool { return true }) {
		return nil
	}
	return f.fs.OpenBarrier(name)
}

// OpenBarrier returns a barrier whose syncs are watched.
func (w *Watch) OpenBarrier(name string) Barrier {
	b := w.FS.OpenBarrier(name)
	if b == nil {
		return nil
	}
	return &watchedBarrier{Barrier: b, watch: w, what: callName{"fsync of all files", name}}
}

type watchedBarrier struct {
	Barrier
	watch *Watch
	what  callName
}

func (b *watchedBarrier) Sync() error {
	defer b.watch.endSync(b.watch.begin(&b.what))
	return b.Barrier.Sync()
}

func (b *watchedBarrier) Confirm(f File) error {
	defer b.watch.begin(&b.what).end()
	return b.Barrier.Confirm(f)
}
