//go:build faults

package faults

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
)

// newMemoryCgroup creates a cgroup with a memory limit and without swap, and returns its directory. It is a child of
// the suite's own cgroup, whose limits therefore still apply.
func newMemoryCgroup(limitBytes int) (string, error) {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	mount, limitFile, swapFile := "/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.swappiness"
	parent := regexp.MustCompile(`(?m)^\d+:memory:(.*)$`).FindSubmatch(own)
	if parent == nil {
		mount, limitFile, swapFile = "/sys/fs/cgroup", "memory.max", "memory.swap.max"
		parent = regexp.MustCompile(`(?m)^0::(.*)$`).FindSubmatch(own)
	}
	if parent == nil {
		return "", errors.New("the suite is in no memory cgroup")
	}
	dir, err := os.MkdirTemp(filepath.Join(mount, string(parent[1])), "ottla-faults-")
	if err != nil {
		return "", err
	}
	for file, value := range map[string]int{limitFile: limitBytes, swapFile: 0} {
		if err := os.WriteFile(filepath.Join(dir, file), fmt.Append(nil, value), 0o644); err != nil {
			return "", errors.Join(err, os.Remove(dir))
		}
	}
	return dir, nil
}

// memoryCgroups needs the right to create a memory cgroup.
func memoryCgroups() string {
	dir, err := newMemoryCgroup(1 << 30)
	if err == nil {
		err = os.Remove(dir)
	}
	if err != nil {
		return "needs a memory cgroup of its own: " + err.Error()
	}
	return ""
}

var anonymousLine = regexp.MustCompile(`(?m)^(?:rss|anon) (\d+)$`) // cgroup v1 and v2

// anonymousBytes returns a cgroup's anonymous memory, which the kernel cannot reclaim.
func anonymousBytes(cgroup string) (int, error) {
	stat, err := os.ReadFile(filepath.Join(cgroup, "memory.stat"))
	if err != nil {
		return 0, err
	}
	line := anonymousLine.FindSubmatch(stat)
	if line == nil {
		return 0, fmt.Errorf("memory.stat of %s does not show anonymous memory", cgroup)
	}
	return strconv.Atoi(string(line[1]))
}
