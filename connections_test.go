package ottla

import (
	"math"
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func TestConnectionsLeaveDescriptorsToFiles(t *testing.T) {
	for _, tt := range []struct {
		configured  int64
		descriptors uint64
		want        int
	}{{math.MaxInt32, 20_000, 13_728}, {500, 20_000, 500}, {math.MaxInt32, 1024, 434}, {1 << 30, math.MaxUint64, 1 << 30}} {
		if got := connectionLimit(tt.configured, tt.descriptors); got != tt.want {
			t.Errorf("max.connections %d, %d descriptors: %d connections, want %d", tt.configured, tt.descriptors, got, tt.want)
		}
	}
}

// TestConnectionsToNodesEndUnheard: a host that has vanished (case B09 of the catalogue of faults) ends what it was connected to by itself.
func TestConnectionsToNodesEndUnheard(t *testing.T) {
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
	if err := raw.Control(func(fd uintptr) { ms, failed = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT) }); err != nil || failed != nil || ms != int(unheard.Milliseconds()) {
		t.Errorf("unheard for %d ms, %v, %v", ms, err, failed)
	}
}
