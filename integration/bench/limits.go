package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"ottla/log/vfs"
)

// limit is a bare loop of system calls. No broker that makes the same calls can cost less.
type limit struct {
	name string
	// run moves that many bytes, and calls timed with the part that counts.
	run func(dir string, bytes int, timed func(func() error) error) error
}

// perSync is what produce-128k has in flight, and therefore the most that one sync can cover.
const perSync = inFlight * 128 << 10

var limits = []limit{
	{"write and sync 640 KiB at a time", writeAndSync(perSync, viaPageCache)},
	{"the same with direct I/O", writeAndSync(perSync, fromSmallPages)},
	{"the same with direct I/O from a huge page", writeAndSync(perSync, fromHugePages)},
	{"write and sync 4 MiB at a time, from huge pages", writeAndSync(4<<20, fromHugePages)},
	{"receive from the loopback interface", overLoopback(false)},
	{"send a cached file over it", overLoopback(true)},
}

func (l limit) rateFigure() string { return l.name + ", MB/s" }
func (l limit) costFigure() string { return l.name + ", CPU s/GB" }

func measureLimits(_ context.Context, b broker, _ string) (did work, _ error) {
	bytes := max(int(256**scale)/4, 1) * 4 << 20
	for _, l := range limits {
		err := l.run(filepath.Dir(b.dir), bytes, func(f func() error) error {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			began, used := time.Now(), threadTime()
			err := f()
			did.figures = append(did.figures, figure{l.rateFigure(), float64(bytes) / 1e6 / time.Since(began).Seconds()},
				figure{l.costFigure(), (threadTime() - used).Seconds() * 1e9 / float64(bytes)})
			return err
		})
		if err != nil {
			return work{}, fmt.Errorf("%s: %w", l.name, err)
		}
	}
	return did, nil
}

// payload is aligned for direct I/O, and not all zeros.
func payload(size int) []byte {
	p := vfs.Aligned(size)
	copy(p, untrackedValue(size))
	return p
}

// writeRoute is how bytes get to the disk.
type writeRoute int

const (
	viaPageCache writeRoute = iota
	fromSmallPages
	fromHugePages
)

func writeAndSync(size int, route writeRoute) func(string, int, func(func() error) error) error {
	return func(dir string, bytes int, timed func(func() error) error) (err error) {
		name := filepath.Join(dir, "limit")
		f, err := vfs.OS{}.Create(name)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, f.Close(), os.Remove(name)) }()
		if route != viaPageCache && !vfs.Direct(f) {
			fmt.Println("the file system has no direct I/O, so its limits are those of buffered writes")
		}
		if err := f.Allocate(0, int64(bytes)); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		p := payload(size)
		if route == fromHugePages {
			var free func() error
			if p, free, err = onHugePages(p); err != nil {
				return err
			}
			defer func() { err = errors.Join(err, free()) }()
		}
		return timed(func() (err error) {
			for at := 0; at < bytes && err == nil; at += size {
				if _, err = f.WriteAt(p[:min(size, bytes-at)], int64(at)); err == nil {
					err = f.SyncData()
				}
			}
			return err
		})
	}
}

// overLoopback sends a file by sendfile to a reader, and times one of the two.
func overLoopback(timeSender bool) func(string, int, func(func() error) error) error {
	return func(dir string, bytes int, timed func(func() error) error) (err error) {
		name := filepath.Join(dir, "limit")
		if err := os.WriteFile(name, payload(4<<20), 0o644); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.Remove(name)) }()
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		defer listener.Close()
		sender, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			return err
		}
		defer sender.Close()
		receiver, err := listener.Accept()
		if err != nil {
			return err
		}
		sides := []func() error{
			func() error { return errors.Join(discard(receiver, bytes), receiver.Close()) },
			func() error { return errors.Join(sendRepeatedly(sender, name, bytes), sender.Close()) },
		}
		if timeSender {
			slices.Reverse(sides)
		}
		var other errgroup.Group
		other.Go(sides[1])
		return errors.Join(timed(sides[0]), other.Wait())
	}
}

func discard(conn net.Conn, bytes int) error {
	for buf := make([]byte, perSync); bytes > 0; {
		n, err := conn.Read(buf)
		if err != nil {
			return err
		}
		bytes -= n
	}
	return nil
}

func sendRepeatedly(conn net.Conn, name string, bytes int) error {
	for bytes > 0 {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		n, err := io.Copy(conn, io.LimitReader(f, int64(bytes)))
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		bytes -= int(n)
	}
	return nil
}

// threadTime is the CPU time that the calling thread has used.
func threadTime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		panic(err) // every supported kernel has this clock
	}
	return time.Duration(t.Nano())
}
