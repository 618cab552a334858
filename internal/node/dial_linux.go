//go:build linux && !portable

package node

import (
	"cmp"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// nodeDialer returns the dialer for connections to other nodes. They end when sent data has gone
// unacknowledged for deadHostTimeout.
func nodeDialer() *net.Dialer { return &net.Dialer{Control: setUserTimeout} }

func setUserTimeout(_, _ string, c syscall.RawConn) error {
	var set error
	err := c.Control(func(fd uintptr) {
		set = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(deadHostTimeout.Milliseconds()))
	})
	return cmp.Or(err, os.NewSyscallError("setsockopt TCP_USER_TIMEOUT", set))
}
