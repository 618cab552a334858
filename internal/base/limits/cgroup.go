package limits

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// unlimited is where limits begin that mean "none": cgroup v1 shows the largest multiple of a page.
const unlimited = 1 << 62

// CgroupMemory is the lowest memory limit, in bytes, of the process's cgroup and its ancestors,
// under cgroup v1 or v2. It is 0 if there is none, or if /proc or the cgroup file system is not
// mounted. root is the machine's root directory.
func CgroupMemory(root fs.FS) (int64, error) {
	return lowestLimit(root, memoryFiles)
}

// CgroupCPU is CgroupMemory for the CPU quota, in thousandths of a core.
func CgroupCPU(root fs.FS) (int64, error) { return lowestLimit(root, cpuFiles) }

// resourceFiles says where the limits of a resource are.
type resourceFiles struct {
	controller string // of cgroup v1
	v1, v2     []string
	read       func(root fs.FS, name string) (int64, error)
}

var (
	memoryFiles = resourceFiles{
		"memory", []string{"memory.limit_in_bytes", "memory.stat"}, []string{"memory.max", "memory.high"}, readLimit,
	}
	cpuFiles = resourceFiles{"cpu", []string{"cpu.cfs_quota_us"}, []string{"cpu.max"}, readQuota}
)

func lowestLimit(root fs.FS, resource resourceFiles) (int64, error) {
	groups, err := readOptional(root, "proc/self/cgroup")
	if err != nil {
		return 0, err
	}
	mounts, err := readOptional(root, "proc/self/mountinfo")
	if err != nil {
		return 0, err
	}
	var limit int64
	for line := range strings.Lines(mounts) {
		for _, name := range limitFiles(line, groups, resource) {
			n, err := resource.read(root, name)
			if err != nil {
				return 0, err
			}
			if n > 0 && (limit == 0 || n < limit) {
				limit = n
			}
		}
	}
	return limit, nil
}

// limitFiles lists the files that may hold a limit below the mount that a line of mountinfo
// describes:
//
//	40 36 0:36 /ROOT /MOUNT/POINT rw,relatime shared:1 - cgroup cgroup rw,memory
func limitFiles(mountinfo, groups string, resource resourceFiles) (files []string) {
	before, after, _ := strings.Cut(mountinfo, " - ")
	mount, kind := strings.Fields(before), strings.Fields(after)
	if len(mount) < 5 || len(kind) < 3 {
		return nil
	}
	var controller string
	var names []string
	switch {
	case kind[0] == "cgroup2":
		names = resource.v2
	case kind[0] == "cgroup" && slices.Contains(strings.Split(kind[2], ","), resource.controller):
		controller, names = resource.controller, resource.v1
	default:
		return nil
	}
	group, member := groupOf(groups, controller)
	below, visible := strings.CutPrefix(group+"/", strings.TrimSuffix(unescape(mount[3]), "/")+"/")
	if !member || !visible || strings.HasPrefix(below, "../") {
		return nil
	}
	for dir := path.Clean("/" + below); ; dir = path.Dir(dir) {
		for _, name := range names {
			files = append(files, path.Join(unescape(mount[4]), dir, name)[1:])
		}
		if dir == "/" {
			return files
		}
	}
}

// groupOf finds the process's cgroup in lines of ID:CONTROLLERS:PATH. That of v2 has no controllers.
func groupOf(groups, controller string) (string, bool) {
	for line := range strings.Lines(groups) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3)
		if len(fields) == 3 && slices.Contains(strings.Split(fields[1], ","), controller) {
			return fields[2], true
		}
	}
	return "", false
}

// unescape undoes the octal escapes of paths in mountinfo.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

// readLimit returns 0 if the file is missing or sets no limit.
func readLimit(root fs.FS, name string) (int64, error) {
	text, err := readOptional(root, name)
	if err != nil {
		return 0, err
	}
	if path.Base(name) == "memory.stat" { // it also knows ancestors that a container cannot see
		_, text, _ = strings.Cut(text, "hierarchical_memory_limit ")
		text, _, _ = strings.Cut(text, "\n")
	}
	if text = strings.TrimSpace(text); text == "" || text == "max" {
		return 0, nil
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("read the memory limit in /%s: %w", name, err)
	}
	if n >= unlimited {
		return 0, nil
	}
	return int64(n), nil
}

// readQuota returns 0 if the file is missing or sets no quota.
func readQuota(root fs.FS, name string) (int64, error) {
	text, err := readOptional(root, name)
	if err != nil {
		return 0, err
	}
	fields := strings.Fields(text)
	if len(fields) == 0 || fields[0] == "max" || fields[0] == "-1" {
		return 0, nil
	}
	if len(fields) == 1 { // cgroup v1 has the period in a file of its own
		periodText, err := readOptional(root, path.Join(path.Dir(name), "cpu.cfs_period_us"))
		if err != nil {
			return 0, err
		}
		fields = append(fields, strings.TrimSpace(periodText))
	}
	quota, quotaErr := strconv.ParseUint(fields[0], 10, 50)
	period, periodErr := strconv.ParseUint(fields[1], 10, 50)
	if quotaErr != nil || periodErr != nil || period == 0 {
		return 0, fmt.Errorf("read the CPU quota in /%s: %q is not a quota and a period", name, fields)
	}
	return int64(1000 * quota / period), nil
}

func readOptional(root fs.FS, name string) (string, error) {
	data, err := fs.ReadFile(root, name)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(data), err
}
