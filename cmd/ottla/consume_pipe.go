package main

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// errReaderGone ends a command quietly: its reader, such as "head", has had enough.
var errReaderGone = errors.New("the reader of standard output has exited")

const (
	// pipeChunk is what an empty pipe takes without blocking.
	pipeChunk = 4096
	// pipeWait is how long one wait for the reader lasts.
	pipeWait = 100 * time.Millisecond
)

// outputPipe is a pipe whose Write succeeds only when the reader has taken every byte. A write that succeeds proves
// nothing else: the bytes may lie in the pipe until the reader exits. Readers take all that is there, even if they want
// one line, so a caller that must know which records were read writes one at a time.
type outputPipe struct {
	ctx     context.Context
	fd      int
	restore func()
	waiting func() // called at least every pipeWait while Write waits
}

// openOutputPipe returns nil if w is no pipe. The caller calls restore at its end.
func openOutputPipe(ctx context.Context, w io.Writer) *outputPipe {
	file, isFile := w.(*os.File)
	if !isFile {
		return nil
	}
	if info, err := file.Stat(); err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
		return nil // a file that cannot be examined fails its first write
	}
	fd := int(file.Fd())
	return &outputPipe{ctx: ctx, fd: fd, restore: shrinkPipe(fd), waiting: func() {}}
}

// Write uses the system call, because os.File answers EPIPE on standard output by ending the process, which would
// lose the acknowledgements of the records that were read.
func (p *outputPipe) Write(b []byte) (written int, _ error) {
	for written < len(b) {
		n, err := unix.Write(p.fd, b[written:min(written+pipeChunk, len(b))])
		switch {
		case errors.Is(err, unix.EPIPE):
			return written, errReaderGone
		case err != nil && !errors.Is(err, unix.EINTR):
			return written, os.NewSyscallError("write", err)
		}
		if err := p.awaitEmpty(); err != nil {
			return written, err
		}
		written += max(n, 0)
	}
	return written, nil
}

func (p *outputPipe) awaitEmpty() error {
	for pause := time.Microsecond; ; pause = min(2*pause, pipeWait/10) {
		p.waiting()
		events, pollErr := p.poll(pipeWait)
		unread, err := unreadInPipe(p.fd)
		switch err = errors.Join(pollErr, err); {
		case err != nil, unread == 0:
			return err
		case events&(unix.POLLERR|unix.POLLHUP) != 0:
			return errReaderGone
		case p.ctx.Err() != nil:
			return interrupted(p.ctx, outputNotRead)
		case events&unix.POLLOUT != 0: // shrinkPipe has had no effect
			time.Sleep(pause)
		}
	}
}

// readerGone leaves a failure to the next Write.
func (p *outputPipe) readerGone() bool {
	events, _ := p.poll(0)
	return events&(unix.POLLERR|unix.POLLHUP) != 0
}

func (p *outputPipe) poll(wait time.Duration) (events int16, _ error) {
	fds := []unix.PollFd{{Fd: int32(p.fd), Events: unix.POLLOUT}}
	if _, err := unix.Poll(fds, int(wait.Milliseconds())); err != nil && !errors.Is(err, unix.EINTR) {
		return 0, os.NewSyscallError("poll", err)
	}
	return fds[0].Revents, nil
}
