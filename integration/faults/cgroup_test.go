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

// newCgroup creates a cgroup and returns its directory. v1 and v2 are the files to write under each version of
// cgroups. The cgroup is a child of the suite's own, whose limits therefore still apply.
func newCgroup(controller string, v1, v2 map[string]int) (string, error) {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	mount, files := filepath.Join("/sys/fs/cgroup", controller), v1
	parent := regexp.MustCompile(`(?m)^\d+:(?:\w+,)*` + controller + `(?:,\w+)*:(.*)$`).FindSubmatch(own)
	if parent == nil {
		mount, files = "/sys/fs/cgroup", v2
		parent = regexp.MustCompile(`(?m)^0::(.*)$`).FindSubmatch(own)
	}
	if parent == nil {
		return "", fmt.Errorf("the suite is in no %s cgroup", controller)
	}
	dir, err := os.MkdirTemp(filepath.Join(mount, string(parent[1])), "ottla-faults-")
	if err != nil {
		return "", err
	}
	for file, value := range files {
		if err := os.WriteFile(filepath.Join(dir, file), fmt.Append(nil, value), 0o644); err != nil {
			return "", errors.Join(err, os.Remove(dir))
		}
	}
	return dir, nil
}

// newMemoryCgroup creates a cgroup with a memory limit and without swap.
func newMemoryCgroup(limitBytes int) (string, error) {
	return newCgroup("memory", map[string]int{"memory.limit_in_bytes": limitBytes, "memory.swappiness": 0},
		map[string]int{"memory.max": limitBytes, "memory.swap.max": 0})
}

// newCPUCgroup creates a cgroup that may use a percentage of one core, in the default periods of 100 ms.
func newCPUCgroup(percent int) (string, error) {
	quotaMicros := 1000 * percent
	return newCgroup("cpu", map[string]int{"cpu.cfs_quota_us": quotaMicros}, map[string]int{"cpu.max": quotaMicros})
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

// cpuCgroups needs the right to create a cgroup with a CPU quota.
func cpuCgroups() string {
	dir, err := newCPUCgroup(1)
	if err == nil {
		err = os.Remove(dir)
	}
	if err != nil {
		return "needs a CPU cgroup of its own: " + err.Error()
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
