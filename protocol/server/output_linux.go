//go:build linux && !portable

package server

import (
	"errors"

	"golang.org/x/sys/unix"
)

// sendBytes writes to a non-blocking socket. With more, the kernel holds back a partial segment.
func sendBytes(fd int, b []byte, more bool) (int, error) {
	flags := unix.MSG_NOSIGNAL
	if more {
		flags |= unix.MSG_MORE
	}
	return unix.SendmsgN(fd, b, nil, nil, flags)
}

// sendfileState is a callback of RawConn.Write and its arguments, stored so that no call allocates.
type sendfileState struct {
	sendfileFn func(fd uintptr) bool
	file       uintptr
	filePos    int64
	fileSize   int
}

func (o *output) prepareSendfile() { o.sendfileFn = o.sendfile }

// trySendfile sends a range by sendfile. If sent is false it has done nothing, and the caller copies.
func (o *output) trySendfile(r *sourceRange) (sent bool, err error) {
	fd, ok := o.sendable(r)
	if !ok {
		return false, nil
	}
	if err := o.flush(true); err != nil {
		return true, err
	}
	err = o.writeFile(fd, r.pos, r.size)
	if errors.Is(err, errShortRange) || errors.Is(err, unix.EIO) {
		_, _ = r.source.ReadAt(o.buf.b[:1], o.filePos) // so that the source learns of the failure too
	}
	return true, err
}

// writeFile sends exactly n bytes of a file by sendfile, which neither uses nor moves the file's own position.
func (o *output) writeFile(fd uintptr, pos int64, n int) error {
	o.metrics.sent(n)
	o.file, o.filePos = fd, pos
	for n > 0 {
		if err := o.armDeadline(); err != nil {
			return err
		}
		o.fileSize, o.err = min(n, sendAtMost), nil
		asked := o.fileSize
		if err := o.callback(o.sendfileFn); err != nil {
			return writeError(err)
		}
		n -= asked - o.fileSize
		o.sent += asked - o.fileSize
	}
	return nil
}

// sendfile is the callback for ranges of files. The count is exact: asking for more would leave the socket corked.
func (o *output) sendfile(fd uintptr) bool {
	progress := false
	for o.fileSize > 0 {
		n, err := unix.Sendfile(int(fd), int(o.file), &o.filePos, o.fileSize)
		switch {
		case err == unix.EINTR:
		case err == unix.EAGAIN:
			return progress || o.wouldBlock()
		case err != nil:
			o.err = err
			return true
		case n == 0:
			o.err = errShortRange
			return true
		default:
			o.fileSize -= n
			progress = true
		}
	}
	return true
}
