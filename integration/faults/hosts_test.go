//go:build faults

package faults

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// hostCases are file systems and mounts that differ from a fresh ext4.
func hostCases() []fault {
	return []fault{
		{id: "no-extents", name: "power cuts on ext3 and on ext4 without extents", needs: []need{loops}, runs: 1, run: withoutExtents},
		{id: "remount", name: "the volume is detached and mounted again without a reboot", needs: []need{loops}, run: remounted},
		{id: "parent", name: "the data directory's parent is closed or read-only, or /proc is missing",
			needs: []need{loops, tool("setpriv")}, run: closedParents},
	}
}

// withoutExtents runs a node at the root of a volume that has no fallocate, beside its lost+found.
func withoutExtents(r *rig) {
	for _, features := range []string{"none,has_journal,filetype,dir_index,sparse_super,large_file", "^extent,^64bit"} {
		v := r.volumeOf("ext4", 512, "-O", features)
		n := r.started(v.dir)
		n.topic("t", 40, "segment.bytes", "1048576")
		l := n.load("t", 40, durableModes)
		for range r.runs {
			r.must(l.waitAcked(200), "before the cut")
			v.powerCut(n)
			n.mustStart()
			r.outcome.Faults++
		}
		r.must(l.waitAcked(200), "after the last cut")
		l.halt()
		r.judge(l.history())
		n.stop()
		n.verify()
	}
}

// remounted loses unsynced records below the checkpointed high watermark while the boot id stays.
func remounted(r *rig) {
	const warning = "file system was remounted"
	v := r.volume(256)
	n := r.started(filepath.Join(v.dir, "data"), "replica.high.watermark.checkpoint.interval.ms=50")
	n.topic("t", 1, "ottla.durability", "memory")
	produce := func() {
		r.must(poll("produce", func() bool {
			_, err := n.produce("t", 0, plainBatch(strings.Repeat("x", 100)))
			return err == nil
		}), "%s", n.tail())
	}
	produce()
	n.kill()
	n.wrapper = []string{"unshare", "-m", "--propagation", "slave"} // as a restarted container: a new mount, the same page cache
	if n.mustStart(); n.logged(warning) {
		r.Errorf("a kill is taken for a remount\n%s", n.tail())
	}
	produce()
	n.stop()
	n.wrapper = nil
	n.mustStart()
	for range 8 {
		produce()
	}
	r.must(poll("the high watermark", func() bool {
		text, err := os.ReadFile(filepath.Join(n.data, "replication-offset-checkpoint"))
		return err == nil && strings.Contains(string(text), "t 0 10\n")
	}), "checkpoint")
	elapse(100 * time.Millisecond) // for the sync of its name
	r.must(tearTail(filepath.Join(n.partition("t", 0), "00000000000000000000.log")), "partial writeback")
	v.cut()
	n.kill()
	v.unmount()
	v.mount()
	r.outcome.Faults++
	n.mustStart()
	produce()
	if end, err := n.end("t", 0); err != nil || end != 10 || !n.logged(warning) {
		r.Errorf("the log ends at %d, want 10: %v\n%s", end, err, n.tail())
	}
	n.stop()
	n.verify()
}

// tearTail has all of a file reach the disk but its last bytes.
func tearTail(name string) error {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		err = f.Truncate(info.Size() - 10)
	}
	return errors.Join(err, f.Sync(), f.Close())
}

// closedParents starts nodes whose surroundings they may not use.
func closedParents(r *rig) {
	const other = 65534
	unprivileged := []string{"setpriv", "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all"}
	after := func(script, dir string) []string {
		return []string{"unshare", "-m", "--propagation", "slave", "sh", "-c", script + ` && exec "$@"`, dir}
	}
	const readOnly = `mount --bind "$0" "$0" && mount -o remount,bind,ro "$0"`
	for _, c := range []struct {
		wrapper       func(parent string) []string
		data, refusal string
	}{
		{func(string) []string { return unprivileged }, "data", ""},
		{func(p string) []string {
			return after(readOnly+` && mount -t tmpfs none "$0/data"`, p)
		}, "data", ""},
		{func(p string) []string { return after(`mount -t tmpfs none /proc`, p) }, "data", ""},
		{func(string) []string { return unprivileged }, "missing", "belongs to uid 65534 with mode 0711"},
		{func(p string) []string { return after(readOnly, p) }, "data", "mount it read-write"},
	} {
		parent := filepath.Join(r.dir, r.name("parent"))
		r.must(errors.Join(os.MkdirAll(filepath.Join(parent, "data"), 0o755),
			os.Chown(parent, other, other), os.Chmod(parent, 0o711)), "directories")
		n := r.node(filepath.Join(parent, c.data))
		n.wrapper = c.wrapper(parent)
		r.outcome.Faults++
		if c.refusal != "" {
			if err := n.start(); err == nil || !n.logged(c.refusal) {
				r.Errorf("want a refusal with %q\n%s", c.refusal, n.tail())
			}
			continue
		}
		n.mustStart()
		n.topic("t", 1)
		r.must(poll("produce", func() bool { _, err := n.produce("t", 0, plainBatch("x")); return err == nil }), "%s", n.tail())
		n.stop()
	}
}
