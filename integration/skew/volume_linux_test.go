//go:build skew

package skew

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	model "ottla/integration/volume"
)

// volume is ext4 on a loop device. It loses power in the same way as a volume of the fault suite.
type volume struct {
	t          *testing.T
	image, dir string
}

func newVolume(t *testing.T) *volume {
	t.Helper()
	if out, err := exec.Command("unshare", "-m", "losetup", "--find").CombinedOutput(); err != nil {
		t.Skipf("needs root, mount namespaces and loop devices: %v %s", err, out)
	}
	v := &volume{t: t, image: filepath.Join(t.TempDir(), "image"), dir: t.TempDir()}
	v.run("mkfs.ext4", "-q", "-F", "-m", "0", v.image, "4G")
	v.mount()
	t.Cleanup(v.unmount)
	return v
}

func (v *volume) run(program string, args ...string) string {
	v.t.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		v.t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
	return string(out)
}

func (v *volume) mount() {
	v.t.Helper()
	v.run("mount", "-o", "loop,errors=remount-ro,commit=1", v.image, v.dir)
}

// unmount waits until the kernel has released the file system. An earlier mount would find its page cache.
func (v *volume) unmount() {
	v.t.Helper()
	await(v.t, "the volume is unmounted", func() bool { return unix.Unmount(v.dir, 0) == nil })
	await(v.t, "the loop device is detached", func() bool { return v.run("losetup", "-j", v.image) == "" })
}

// powerCut leaves the node down, and the volume with only what had reached the disk.
func (v *volume) powerCut(n *node) {
	v.t.Helper()
	n.SendKill() // otherwise the node sees I/O errors and exits by itself
	must(v.t, model.CutPower(v.dir))
	n.Kill()
	v.unmount()
	v.mount()
}

// rebooted returns b with a binary that sees a new boot id. Under the same one, a node may assume that the page
// cache has survived.
func rebooted(t *testing.T, b build) build {
	t.Helper()
	const script = `#!/bin/sh
exec unshare -m --propagation slave \
	sh -c 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"' "$0.boot" '%s' "$@"
`
	wrapper := filepath.Join(t.TempDir(), "ottla")
	must(t, os.WriteFile(wrapper+".boot", fmt.Appendf(nil, "00000000-0000-4000-8000-%.6x\n", rand.Text()), 0o644))
	must(t, os.WriteFile(wrapper, fmt.Appendf(nil, script, b.binary), 0o755))
	b.binary = wrapper
	return b
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
