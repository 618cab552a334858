package ottla

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ottla/internal/limits"
)

// descriptors is how many files and connections the process may have open.
func descriptors() (uint64, error) { return limits.OpenFiles() }

// connectionLimit is max.connections, capped so that files and peers keep their descriptors: a client
// that is refused tries again, but a node that cannot open a segment serves no client.
func connectionLimit(configured int64, descriptors uint64) int {
	return int(min(configured, int64(limits.SplitDescriptors(descriptors).Connections)))
}

// unheard is how long another node's host may leave what it is sent without TCP's acknowledgement.
const unheard = 5 * time.Second

// endUnheard has a connection to another node end when its host says nothing any more. Raft's messages have no answers that could fail to come: without this they would go to a host that has vanished for a quarter of an hour, and
// when it is back it would hear nothing until the kernel sends them once more, two minutes later at worst.
func endUnheard(_, _ string, c syscall.RawConn) (err error) {
	failed := c.Control(func(fd uintptr) {
		err = os.NewSyscallError("setsockopt TCP_USER_TIMEOUT", unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(unheard.Milliseconds())))
	})
	if failed != nil {
		return failed
	}
	return err
}
