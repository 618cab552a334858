// Package volume models a cloud block volume: a real file system on a loop device whose requests take
// time and are rationed. It needs Linux with FUSE, and root.
//
// Reads and writes share the limits, and a request has at most 256 KiB. There is no volatile cache,
// so a flush is free. The data is in the memory of a server process, which is the calling program
// started again. The server removes the mount and the device when the caller ends, even by SIGKILL.
package volume

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Volume is a mounted file system of 100 GiB.
type Volume struct {
	Dir    string // the mount point
	Device string // such as /dev/loop0; the caller may unmount it, and mount it at Dir again

	loop    *os.File // keeps Device attached
	server  *exec.Cmd
	control io.WriteCloser // the server's standard input: a line with Device, then one for each Limit or Hang
}

// hangLine is the line of control that Hang sends.
const hangLine = "hang"

var mkfs = map[string][]string{
	"ext4": {"mkfs.ext4", "-q", "-E", "nodiscard,assume_storage_prezeroed=1"},
	"xfs":  {"mkfs.xfs", "-q", "-K"},
}

// Mount creates dir and mounts an empty volume without limits there. fileSystem is "ext4" or "xfs".
func Mount(dir, fileSystem string) (*Volume, error) {
	format, ok := mkfs[fileSystem]
	if !ok {
		return nil, fmt.Errorf("a modelled volume has ext4 or xfs, not %q", fileSystem)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	v := &Volume{Dir: dir}
	err := v.attach()
	if err == nil {
		err = run(append(format, v.Device)...)
	}
	if err == nil {
		err = run("mount", "-o", "noatime", v.Device, dir)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("mount a modelled volume (needs root and FUSE): %w", err), v.Close())
	}
	return v, nil
}

// Limit sets the limits for all later requests, and ends a hang. The volume may be in use.
func (v *Volume) Limit(l Limits) error {
	_, err := fmt.Fprintln(v.control, l)
	return err
}

// Hang has the volume complete no read or write until the next call of Limit. No request fails.
// A process that waits for the volume ignores SIGKILL, so end the hang before you wait for its exit.
func (v *Volume) Hang() error {
	_, err := fmt.Fprintln(v.control, hangLine)
	return err
}

// Trim lets the server reuse the memory of deleted files. It is not charged to the limits.
func (v *Volume) Trim() error { return run("fstrim", v.Dir) }

// Close unmounts the volume and drops its data. It waits until no process uses the volume.
func (v *Volume) Close() (err error) {
	if v.server == nil {
		return nil
	}
	if v.loop != nil {
		err = v.loop.Close()
	}
	return errors.Join(err, v.control.Close(), v.server.Wait())
}

// Counters are the requests that a block device has completed, without flushes and discards.
type Counters struct{ Reads, ReadBytes, Writes, WrittenBytes float64 }

// Sub returns the requests since an earlier reading.
func (c Counters) Sub(earlier Counters) Counters {
	return Counters{
		c.Reads - earlier.Reads, c.ReadBytes - earlier.ReadBytes,
		c.Writes - earlier.Writes, c.WrittenBytes - earlier.WrittenBytes,
	}
}

// Count returns the counters of the block device that holds dir, whether it is modelled or not.
func Count(dir string) (Counters, error) {
	device, err := deviceNumber(dir)
	if err != nil {
		return Counters{}, err
	}
	text, err := os.ReadFile(filepath.Join("/sys/dev/block", device, "stat"))
	if err != nil {
		return Counters{}, fmt.Errorf("find the block device of %s: %w", dir, err)
	}
	const reads, readSectors, writes, writtenSectors, flushes = 0, 2, 4, 6, 15
	var stat [flushes + 1]float64
	fields := strings.NewReader(string(text))
	for i := range stat {
		if _, err := fmt.Fscan(fields, &stat[i]); err != nil {
			return Counters{}, fmt.Errorf("read the counters of device %s: %w", device, err)
		}
	}
	return Counters{stat[reads], 512 * stat[readSectors], stat[writes] - stat[flushes], 512 * stat[writtenSectors]}, nil
}

func run(command ...string) error {
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, out)
	}
	return nil
}
