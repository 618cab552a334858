package throwaway

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"syscall"
)

// reserve returns a port's HOST:PORT on loopback, or a free one's for port 0, and keeps a socket that holds it. That is
// bound and does not listen, so a node can listen on the port, a connection is refused while the node is down, and no
// other program is given the port meanwhile. Only Linux allows that.
func (c *Cluster) reserve(port int) (address string, _ error) {
	syscall.ForkLock.RLock()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return "", fmt.Errorf("cannot open a socket: %w", err)
	}
	c.ports = append(c.ports, os.NewFile(uintptr(fd), "reserved port"))
	// A fixed port needs SO_REUSEADDR at once, because the connections of its last user may linger. For a free port it
	// comes second, so that the kernel chooses no port that another cluster has reserved.
	earlyErr := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, min(port, 1))
	bindErr := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port})
	optionErr := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)
	bound, err := syscall.Getsockname(fd)
	switch err := cmp.Or(earlyErr, bindErr, optionErr, err); {
	case err != nil && port != 0:
		return "", fmt.Errorf("cannot listen on port %d: %w; stop what uses it, or choose another port", port, err)
	case err != nil:
		return "", fmt.Errorf("cannot find a free port: %w", err)
	}
	return fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port), nil
}

// keepsReservations says that a node can listen on a port that is still reserved.
const keepsReservations = runtime.GOOS == "linux"
