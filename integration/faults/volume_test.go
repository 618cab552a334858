//go:build faults

package faults

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	model "ottla/integration/volume"
)

// volume is a file system of its own, on a loop device over an image, that faults can be done to without touching the machine's.
type volume struct {
	rig       *rig
	image     string // a file, or the device of a modelled volume
	dir       string // where it is mounted
	options   string // of mount
	needsFsck bool
	modelled  bool
}

// fileSystem says how a volume is made and mounted.
type fileSystem struct {
	mkfs      []string // the command, without the image
	options   string   // of mount
	leastMiB  int
	needsFsck bool // after a power cut
}

// fileSystems are the values of FAULTS_FS. The journal of ext4 is committed every second, so that cuts
// fall between what the kernel has written back by itself and what it has not.
var fileSystems = map[string]fileSystem{
	"ext4": {mkfs: mkfsExt4, options: "errors=remount-ro,commit=1"},
	"xfs":  {mkfs: []string{"mkfs.xfs", "-q", "-f"}, options: "rw", leastMiB: 300},
	// With data=journal, ext4 has no direct I/O.
	"buffered": {mkfs: mkfsExt4, options: "errors=remount-ro,commit=1,data=journal"},
	"nojournal": {
		mkfs: slices.Concat(mkfsExt4, []string{"-O", "^has_journal"}), options: "errors=continue", needsFsck: true,
	},
}

var mkfsExt4 = []string{"mkfs.ext4", "-q", "-F", "-m", "0"}

// volume makes and mounts a file system of so many MiB, of the kind that FAULTS_FS names.
func (r *rig) volume(mib int) *volume {
	r.Helper()
	return r.volumeOf(cmp.Or(r.fileSystem, os.Getenv("FAULTS_FS"), "ext4"), mib)
}

// volumeOf is volume for a given kind. More arguments go to mkfs.
func (r *rig) volumeOf(kind string, mib int, mkfs ...string) *volume {
	r.Helper()
	fs, ok := fileSystems[kind]
	if !ok {
		r.Fatalf("FAULTS_FS is %q, want one of %v", kind, slices.Sorted(maps.Keys(fileSystems)))
	}
	name := r.name("volume")
	v := &volume{rig: r, image: filepath.Join(r.dir, name+".img"), dir: filepath.Join(r.dir, name)}
	v.options, v.needsFsck = "loop,"+fs.options, fs.needsFsck
	f, err := os.Create(v.image)
	if err == nil {
		err = errors.Join(f.Truncate(int64(max(mib, fs.leastMiB))<<20), f.Close(), os.Mkdir(v.dir, 0o755))
	}
	r.must(err, "image")
	_, err = shell(fs.mkfs[0], slices.Concat(fs.mkfs[1:], mkfs, []string{v.image})...)
	r.must(err, "mkfs")
	r.Cleanup(v.discard)
	v.mount()
	return v
}

func (v *volume) mount() {
	v.rig.Helper()
	_, err := shell("mount", "-o", v.options, v.image, v.dir)
	v.rig.must(err, "mount")
}

// unmount takes the file system down and waits until the kernel has let go of it: mounted too early, it would come back as it was in memory.
func (v *volume) unmount() {
	v.rig.Helper()
	v.rig.must(poll("umount", func() bool { return syscall.Unmount(v.dir, 0) == nil }), "umount %s", v.dir)
	v.rig.must(poll("detach", v.detached), "detach %s", v.image)
}

func (v *volume) detached() bool {
	if v.modelled { // the device stays attached, and a file system holds it exclusively
		f, err := os.OpenFile(v.image, os.O_EXCL, 0)
		return err == nil && f.Close() == nil
	}
	out, err := shell("losetup", "-j", v.image)
	return err == nil && out == ""
}

// discard undoes everything, whatever state it is in.
func (v *volume) discard() {
	if err := syscall.Unmount(v.dir, syscall.MNT_DETACH); err != nil && !errors.Is(err, syscall.EINVAL) {
		v.rig.Errorf("umount %s: %v", v.dir, err)
	}
	if err := poll("detach", v.detached); err != nil {
		v.rig.Errorf("the loop device of %s stays: %v", v.image, err)
	}
}

// cut is the moment at which the power goes: nothing is written any more.
func (v *volume) cut() {
	v.rig.Helper()
	v.rig.must(model.CutPower(v.dir), "power cut")
}

// powerCut cuts the power under a running node and gives it back: the node is down, the disk has what had reached it, and the machine's boot id is another.
func (v *volume) powerCut(n *node) {
	v.rig.Helper()
	if v.needsFsck {
		v.cutAndRepair(n)
	} else {
		v.cut()
		n.kill()
		v.unmount()
	}
	v.mount()
	n.newBoot()
}

// cutAndRepair is a power cut of ext4 without a journal. Unmounting that writes its metadata even after a
// shutdown, so the image is copied first.
func (v *volume) cutAndRepair(n *node) {
	v.rig.Helper()
	v.cut()
	n.kill()
	_, err := shell("cp", "--sparse=always", v.image, v.image+".cut")
	v.rig.must(err, "copy the image")
	v.unmount()
	v.rig.must(os.Rename(v.image+".cut", v.image), "replace the image")
	_, err = shell("sh", "-c", `e2fsck -fy "$0"; [ $? -le 1 ]`, v.image) // 1: it has repaired something
	v.rig.must(err, "e2fsck")
}

// freeze stalls every write to the volume until thaw.
func (v *volume) freeze() {
	v.rig.Helper()
	v.rig.Cleanup(func() { _, _ = shell("fsfreeze", "-u", v.dir) }) // before the node is killed: a frozen one does not die; as a rule it is thawed by then
	_, err := shell("fsfreeze", "-f", v.dir)
	v.rig.must(err, "freeze")
}

func (v *volume) thaw() {
	v.rig.Helper()
	_, err := shell("fsfreeze", "-u", v.dir)
	v.rig.must(err, "thaw")
}

// fill takes all room that is left, to the last byte, into a file; the remedy is to remove that.
func (v *volume) fill() (ballast string) {
	v.rig.Helper()
	ballast = filepath.Join(v.dir, "ballast")
	f, err := os.OpenFile(ballast, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	v.rig.must(err, "fill")
	v.reserve(f)
	for size := 4096; size > 0; {
		if _, err := f.Write(make([]byte, size)); errors.Is(err, syscall.ENOSPC) {
			size /= 2
		} else {
			v.rig.must(err, "fill")
		}
	}
	if err := f.Sync(); !errors.Is(err, syscall.ENOSPC) {
		v.rig.must(err, "fill")
	}
	v.rig.must(f.Close(), "fill")
	return ballast
}

// reserve gives the file nearly all room that is left, without writing it.
func (v *volume) reserve(f *os.File) {
	v.rig.Helper()
	for at, size := int64(0), int64(64<<20); size > 4096; {
		if err := syscall.Fallocate(int(f.Fd()), 0, at, size); errors.Is(err, syscall.ENOSPC) {
			size /= 2
		} else {
			v.rig.must(err, "fill")
			at += size
		}
	}
}

// device is the volume's loop device, by its short name.
func (v *volume) device() string {
	v.rig.Helper()
	out, err := shell("losetup", "-n", "-O", "NAME", "-j", v.image)
	v.rig.must(err, "losetup")
	return filepath.Base(out)
}
