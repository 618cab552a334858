//go:build linux && !portable

package node

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func TestConnectionsToNodesHaveAUserTimeout(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s, err := Config{Data: t.TempDir()}.resolve()
	if err != nil {
		t.Fatal(err)
	}
	c, err := s.DialFunc(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var ms int
	var failed error
	err = raw.Control(func(fd uintptr) {
		ms, failed = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
	})
	if err != nil || failed != nil || ms != int(deadHostTimeout.Milliseconds()) {
		t.Errorf("TCP_USER_TIMEOUT is %d ms: %v, %v", ms, err, failed)
	}
}
