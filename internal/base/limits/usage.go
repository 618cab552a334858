package limits

import (
	"fmt"
	"os"
	"runtime/metrics"
)

// OpenDescriptors counts the process's open file descriptors. It returns -1 where the system does
// not list them, or has none left to do so.
func OpenDescriptors() int {
	const own = "/proc/self/fd"
	if info, err := os.Stat(own); err == nil && info.Size() > 0 {
		return int(info.Size()) // Linux 6.2 and later
	}
	for _, path := range []string{own, "/dev/fd"} {
		dir, err := os.Open(path)
		if err != nil {
			continue
		}
		names, err := dir.Readdirnames(0)
		_ = dir.Close() // it was only read
		if err == nil {
			return len(names) - 1 // without dir
		}
	}
	return -1
}

// ResidentBytes is the process's resident memory. Without /proc it is what the Go runtime holds.
func ResidentBytes() int64 {
	var pages, resident int64
	if statm, err := os.ReadFile("/proc/self/statm"); err == nil {
		if _, err := fmt.Sscan(string(statm), &pages, &resident); err == nil {
			return resident * int64(os.Getpagesize())
		}
	}
	held := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(held)
	return int64(held[0].Value.Uint64() - held[1].Value.Uint64())
}
