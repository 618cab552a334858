package limits

import (
	"math"
	"syscall"
)

// kernelOpenFiles is the cap that macOS applies to a process even if `ulimit -n` shows more.
func kernelOpenFiles() uint64 {
	n, err := syscall.SysctlUint32("kern.maxfilesperproc")
	if err != nil {
		return math.MaxUint64
	}
	return uint64(n)
}
