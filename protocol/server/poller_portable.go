//go:build !linux || portable

package server

import (
	"errors"
	"syscall"
)

// batchPoller admits no connection in the portable build, which has no epoll. Batchable connections wait in
// Go's poller like all others, which costs more CPU when there are thousands of them.
type batchPoller struct {
	batching ReadBatching
	writers  burstWriters
}

func (l *batchPoller) adopt(syscall.RawConn) (*polledSocket, error) {
	return nil, errors.ErrUnsupported
}
func (l *batchPoller) leave(*polledSocket) {}
func (l *batchPoller) close()              {}
