//go:build !linux || portable

package server

import "golang.org/x/sys/unix"

// sendBytes writes to a non-blocking socket. The Go runtime ignores the SIGPIPE of a closed one.
func sendBytes(fd int, b []byte, _ bool) (int, error) { return unix.Write(fd, b) }

// The portable build copies all ranges through the buffer. The sendfile of macOS has other rules
// for offsets and partial writes than that of Linux, and could not be tested with the tag portable.
type sendfileState struct{}

func (o *output) prepareSendfile() {}

func (o *output) trySendfile(*sourceRange) (sent bool, err error) { return false, nil }
