package throwaway

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"syscall"
)

// reservePort returns a free HOST:PORT on loopback, and the socket that holds it. That is bound and does not listen,
// so a node can listen on the port, a connection is refused while the node is down, and no other program is given the
// port meanwhile. Only Linux allows that.
func reservePort() (address string, socket *os.File, _ error) {
	syscall.ForkLock.RLock()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return "", nil, fmt.Errorf("cannot find a free port: %w", err)
	}
	socket = os.NewFile(uintptr(fd), "reserved port")
	// SO_REUSEADDR comes second, so that the kernel chooses no port that another cluster has reserved.
	bindErr := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}})
	optionErr := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)
	bound, err := syscall.Getsockname(fd)
	if err := cmp.Or(bindErr, optionErr, err); err != nil {
		_ = socket.Close() // nothing was written
		return "", nil, fmt.Errorf("cannot find a free port: %w", err)
	}
	return fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port), socket, nil
}

// keepsReservations says that a node can listen on a port that is still reserved.
const keepsReservations = runtime.GOOS == "linux"
