//go:build !linux || portable

package server

import (
	"errors"
	"syscall"
)

// lobby admits no connection in the portable build, which has no epoll. Patient connections wait in
// Go's poller like all others, which costs more CPU when there are thousands of them.
type lobby struct {
	patience Patience
	post     post
}

func (l *lobby) adopt(syscall.RawConn) (*patientSocket, error) { return nil, errors.ErrUnsupported }
func (l *lobby) leave(*patientSocket)                          {}
func (l *lobby) close()                                        {}
