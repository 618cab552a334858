package limits

import (
	"testing"
	"testing/fstest"
)

func TestTheLowestCPUQuotaApplies(t *testing.T) {
	const v1, v2 = "cgroup cgroup rw,cpu,cpuacct", "cgroup2 cgroup2 rw"
	for name, c := range map[string]struct {
		kind  string
		files map[string]string
		want  int64 // -1: an error
	}{
		"none":     {v2, map[string]string{"a/b/cpu.max": "max 100000\n"}, 0},
		"ancestor": {v2, map[string]string{"a/b/cpu.max": "200000 100000\n", "a/cpu.max": "25000 100000\n"}, 250},
		"v1":       {v1, map[string]string{"a/cpu.cfs_quota_us": "5000\n", "a/cpu.cfs_period_us": "10000\n"}, 500},
		"v1, none": {v1, map[string]string{"a/cpu.cfs_quota_us": "-1\n"}, 0},
		"garbage":  {v2, map[string]string{"a/cpu.max": "1 0\n"}, -1},
	} {
		root := fstest.MapFS{
			"proc/self/cgroup":    {Data: []byte("2:cpu,cpuacct:/a/b\n0::/a/b\n")},
			"proc/self/mountinfo": {Data: []byte("40 36 0:36 / /cgroup rw - " + c.kind + "\n")},
		}
		for file, text := range c.files {
			root["cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		got, err := CgroupCPU(root)
		if err != nil {
			got = -1
		}
		if got != c.want {
			t.Errorf("%s: %d, %v; want %d", name, got, err, c.want)
		}
	}
}
