package volume

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// attach starts the server, and makes a loop device of the one file that it serves. Afterwards only the
// device refers to that file, and the kernel releases both when the device's last user has gone.
func (v *Volume) attach() (err error) {
	file := filepath.Join(v.Dir, "image")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unix.Unmount(file, unix.MNT_DETACH), os.Remove(file)) }()
	if err := v.startServer(file); err != nil {
		return err
	}
	out, err := exec.Command("losetup", "--find", "--show", "--direct-io=on", file).CombinedOutput()
	if err != nil {
		return fmt.Errorf("losetup: %w: %s", err, out)
	}
	v.Device = strings.TrimSpace(string(out))
	v.loop, err = os.Open(v.Device)
	// The kernel puts off detaching a device that is open.
	if err := errors.Join(err, run("losetup", "--detach", v.Device)); err != nil {
		return err
	}
	if _, err := fmt.Fprintln(v.control, v.Device); err != nil {
		return err
	}
	// This setting outlasts a detach, so the server resets it.
	largestRequest := filepath.Join("/sys/block", filepath.Base(v.Device), "queue/max_sectors_kb")
	if err := os.WriteFile(largestRequest, []byte("256"), 0); err != nil {
		return err
	}
	// Once the server has refused to zero a range, the kernel writes zeros as data, which is charged.
	return run("blkdiscard", "--zeroout", "--length", "4096", v.Device)
}

func (v *Volume) startServer(file string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return os.NewSyscallError("open /dev/fuse", err)
	}
	fuse := os.NewFile(uintptr(fd), "/dev/fuse")
	defer fuse.Close()
	options := fmt.Sprintf("fd=%d,rootmode=%o,user_id=0,group_id=0", fd, unix.S_IFREG)
	if err := unix.Mount("volume", file, "fuse", 0, options); err != nil {
		return os.NewSyscallError("mount FUSE", err)
	}
	cmd := exec.Command("nice", "-n", "-10", self) // a real disk does not wait for a CPU
	cmd.Env = append(os.Environ(), serverVariable+"="+v.Dir, "GOMAXPROCS=1", "GOGC=off", "GODEBUG=asyncpreemptoff=1")
	cmd.Stderr, cmd.ExtraFiles = os.Stderr, []*os.File{fuse}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C must not end it before the unmount
	if v.control, err = cmd.StdinPipe(); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	v.server = cmd
	return nil
}

// deviceNumber returns MAJOR:MINOR of the device that holds dir.
func deviceNumber(dir string) (string, error) {
	var s unix.Stat_t
	err := unix.Stat(dir, &s)
	return fmt.Sprintf("%d:%d", unix.Major(s.Dev), unix.Minor(s.Dev)), os.NewSyscallError("stat "+dir, err)
}

// CutPower shuts down the ext4 or XFS file system of a directory, modelled or not. Nothing more reaches its disk.
func CutPower(dir string) error {
	const shutdown, noLogFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, which is XFS_IOC_GOINGDOWN, and its mode
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return os.NewSyscallError("shut down", unix.IoctlSetPointerInt(int(d.Fd()), shutdown, noLogFlush))
}
