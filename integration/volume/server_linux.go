package volume

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// serverVariable turns a program that imports this package into a server. Its value is the mount point.
const serverVariable = "MODELLED_VOLUME_SERVER"

func init() {
	dir := os.Getenv(serverVariable)
	if dir == "" {
		return
	}
	s := server{
		dir: dir, began: time.Now(), schedule: schedule{Limits: Unlimited}, image: image{chunks: map[int64][]byte{}},
		in: make([]byte, maxTransfer+4096), out: make([]byte, outHeader+maxTransfer),
	}
	err := s.serve()
	// Both mean that the kernel has released the file: the second, if a request was just being read.
	if !errors.Is(err, unix.ENODEV) && !errors.Is(err, unix.ECONNABORTED) {
		fmt.Fprintf(os.Stderr, "modelled volume %s: %v\n", dir, err)
		os.Exit(1)
	}
	os.Exit(0)
}

const (
	controlFD, fuseFD = 0, 3

	imageBytes  = 100 << 30
	maxTransfer = 1 << 20
)

// These and the offsets in handle are those of <linux/fuse.h>, version 7.31.
const (
	inHeader, outHeader, writeHeader = 40, 16, 40

	opGetattr, opOpen, opRead, opWrite, opStatfs, opInit, opFallocate = 3, 14, 15, 16, 17, 26, 43

	asyncRead, bigWrites, asyncDirectIO, maxPages = 1 << 0, 1 << 5, 1 << 15, 1 << 22
)

var native = binary.NativeEndian

// server is a FUSE file system whose root is the image. It is one thread that sleeps in ppoll, because
// Go's timers round up to a millisecond. Raw system calls keep Go's scheduler from waking other threads.
type server struct {
	dir, device string
	began       time.Time
	schedule    schedule
	image       image
	waiting     []transfer // in the order of arrival, which is that of completion
	isHung      bool       // no transfer completes
	in, out     []byte
}

// transfer is a read or a write whose reply is held back.
type transfer struct {
	id    uint64
	due   time.Duration
	read  bool
	at    int64
	bytes int
}

func (s *server) serve() error {
	unix.CloseOnExec(fuseFD)
	fds := [...]unix.PollFd{{Fd: controlFD, Events: unix.POLLIN}, {Fd: fuseFD, Events: unix.POLLIN}}
	for {
		timeout := unix.NsecToTimespec(int64(s.completeDue()))
		_, _, errno := unix.RawSyscall6(unix.SYS_PPOLL,
			uintptr(unsafe.Pointer(&fds)), uintptr(len(fds)), uintptr(unsafe.Pointer(&timeout)), 0, 0, 0)
		var err error
		switch {
		case errno != 0:
			err = errno
		case fds[0].Revents&unix.POLLIN != 0:
			err = s.readControl()
		case fds[0].Revents != 0: // the owner has called Close, or has died
			fds[0].Fd = -1
			err = s.unmount()
		case fds[1].Revents != 0:
			err = s.handle()
		}
		if err != nil && !errors.Is(err, unix.EINTR) && !errors.Is(err, unix.EAGAIN) {
			return err
		}
	}
}

// readControl gets whole lines, because short writes to a pipe are atomic.
func (s *server) readControl() error {
	n, err := unix.Read(controlFD, s.in)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(s.in[:n])) {
		line = strings.TrimSpace(line)
		switch {
		case s.device == "":
			s.device = line
		case line == hangLine:
			s.isHung = true
		default:
			limits, err := ParseLimits(line)
			if err != nil {
				return err
			}
			s.schedule.Limits, s.isHung = limits, false
		}
	}
	return nil
}

// unmount does not wait, because the file system needs the server for its last writes.
func (s *server) unmount() error {
	if s.device == "" {
		return nil
	}
	s.schedule.Limits, s.isHung = Unlimited, false
	const script = `echo 0 > "/sys/block/${0#/dev/}/queue/max_sectors_kb"; umount --lazy "$1"`
	return exec.Command("sh", "-c", script, s.device, s.dir).Start()
}

// handle reads one request. It replies at once, except to a read or a write.
func (s *server) handle() error {
	if errno := fuseCall(unix.SYS_READ, s.in); errno != 0 {
		return errno
	}
	op, id := native.Uint32(s.in[4:]), native.Uint64(s.in[8:])
	in, out := s.in[inHeader:], s.out[outHeader:][:128]
	clear(out)
	switch op {
	case opRead, opWrite:
		t := transfer{id: id, read: op == opRead, at: int64(native.Uint64(in[8:])), bytes: int(native.Uint32(in[16:]))}
		if !t.read {
			s.image.write(in[writeHeader:][:t.bytes], t.at)
		}
		t.due = s.schedule.admit(time.Since(s.began), t.bytes)
		s.waiting = append(s.waiting, t)
	case opFallocate:
		if mode := native.Uint32(in[24:]); mode&unix.FALLOC_FL_PUNCH_HOLE == 0 {
			s.reply(id, unix.EOPNOTSUPP, 0)
			break
		}
		s.image.discard(int64(native.Uint64(in[8:])), int64(native.Uint64(in[16:])))
		s.reply(id, 0, 0)
	case opInit:
		native.PutUint32(out[0:], 7)
		native.PutUint32(out[4:], 31)
		native.PutUint32(out[12:], asyncRead|bigWrites|asyncDirectIO|maxPages)
		native.PutUint16(out[16:], 1024) // max_background
		native.PutUint16(out[18:], 1024) // congestion_threshold
		native.PutUint32(out[20:], maxTransfer)
		native.PutUint16(out[28:], uint16(maxTransfer/os.Getpagesize()))
		s.reply(id, 0, 64)
	case opGetattr:
		native.PutUint64(out[0:], 1e6) // seconds for which the reply is valid
		native.PutUint64(out[16:], 1)  // ino
		native.PutUint64(out[24:], imageBytes)
		native.PutUint32(out[76:], unix.S_IFREG|0o600)
		native.PutUint32(out[80:], 1) // nlink
		s.reply(id, 0, 104)
	case opStatfs:
		native.PutUint32(out[40:], 4096) // bsize, which becomes the granularity of discards
		s.reply(id, 0, 80)
	case opOpen:
		s.reply(id, 0, 16)
	default:
		s.reply(id, unix.ENOSYS, 0) // for an fsync, the kernel takes this as success
	}
	return nil
}

// completeDue replies to the transfers that are due, and returns the time until the next one.
func (s *server) completeDue() time.Duration {
	for len(s.waiting) > 0 && !s.isHung {
		t := s.waiting[0]
		if left := t.due - time.Since(s.began); left > 0 {
			return left
		}
		s.waiting = append(s.waiting[:0], s.waiting[1:]...) // in place: the garbage collector is off
		out := s.out[outHeader:]
		if t.read {
			s.image.read(out[:t.bytes], t.at)
			s.reply(t.id, 0, t.bytes)
		} else {
			native.PutUint32(out, uint32(t.bytes))
			s.reply(t.id, 0, 8)
		}
	}
	return time.Hour
}

// reply sends the body that follows the header in s.out.
func (s *server) reply(id uint64, errno unix.Errno, bodyBytes int) {
	native.PutUint32(s.out[0:], uint32(outHeader+bodyBytes))
	native.PutUint32(s.out[4:], -uint32(errno))
	native.PutUint64(s.out[8:], id)
	_ = fuseCall(unix.SYS_WRITE, s.out[:outHeader+bodyBytes]) // fails if the kernel awaits no reply
}

func fuseCall(call uintptr, p []byte) unix.Errno {
	_, _, errno := unix.RawSyscall(call, fuseFD, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)))
	return errno
}
