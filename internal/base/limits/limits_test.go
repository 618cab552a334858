package limits

import (
	"fmt"
	"maps"
	"math"
	"runtime/debug"
	"strings"
	"testing"
	"testing/fstest"

	"ottla/protocol/config"
)

func TestDescriptorBudgetsAddUpToTheLimit(t *testing.T) {
	for _, limit := range []uint64{128, 256, 1024, 4096, 20_000, 65_536, 1 << 20, math.MaxUint64} {
		d := SplitDescriptors(limit)
		if sum := reserved + 2*d.Peers + d.Files + d.Connections; sum != d.Limit || d.Connections < 24 || d.Check(1) != nil {
			t.Errorf("limit %d: %+v adds up to %d, %v", limit, d, sum, d.Check(1))
		}
	}
}

func TestHopelessLimitNamesTheLowestThatWorks(t *testing.T) {
	for _, directories := range []int{1, 2, 24, 200} {
		err := SplitDescriptors(20).Check(directories)
		if err == nil {
			t.Fatal("20 descriptors are accepted")
		}
		var needed uint64
		_, rest, _ := strings.Cut(err.Error(), "at least ")
		if _, err := fmt.Sscanf(rest, "%d", &needed); err != nil {
			t.Fatal(err)
		}
		if SplitDescriptors(needed).Check(directories) != nil || SplitDescriptors(needed-1).Check(directories) == nil {
			t.Errorf("%d directories: %d is not the lowest limit that works", directories, needed)
		}
	}
}

func TestCgroupMemoryIsTheLowestLimitOnTheWayUp(t *testing.T) {
	const (
		groups, mounts = "proc/self/cgroup", "proc/self/mountinfo"
		v2             = "30 25 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
		v1             = "40 36 0:36 / /cg/memory rw - cgroup cgroup rw,memory\n"
		none           = "9223372036854771712\n"
	)
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"no /proc":     {nil, 0},
		"v2 unlimited": {map[string]string{groups: "0::/a\n", mounts: v2, "cg/a/memory.max": "max\n"}, 0},
		"v2 container": {map[string]string{groups: "0::/\n", mounts: v2, "cg/memory.max": "500\n"}, 500},
		"v2 nested": {map[string]string{groups: "0::/a/b/c\n", mounts: v2, "cg/a/b/c/memory.max": "900\n",
			"cg/a/b/memory.max": "max\n", "cg/a/memory.max": "700\n", "cg/other/memory.max": "1\n"}, 700},
		"v2 memory.high": {map[string]string{groups: "0::/a\n", mounts: v2,
			"cg/a/memory.max": "900\n", "cg/a/memory.high": "600\n"}, 600},
		"v2 outside the namespace": {map[string]string{groups: "0::/../x\n", mounts: v2, "cg/memory.max": "1\n"}, 0},
		"v1 unlimited": {map[string]string{groups: "4:memory:/\n", mounts: v1,
			"cg/memory/memory.limit_in_bytes": none}, 0},
		"v1 nested, beside v2": {map[string]string{groups: "5:cpu:/x\n4:memory:/a/b\n0::/\n", mounts: v2 + v1,
			"cg/memory/a/b/memory.limit_in_bytes": none, "cg/memory/a/memory.limit_in_bytes": "800\n"}, 800},
		"v1 container with a hidden parent": {map[string]string{groups: "4:cpu,memory:/pod/c 1\n",
			mounts:                     `40 36 0:36 /pod/c\0401 /cg ro - cgroup cgroup rw,cpu,memory` + "\n",
			"cg/memory.limit_in_bytes": none, "cg/memory.stat": "rss 1\nhierarchical_memory_limit 300\nswap 0\n"}, 300},
	} {
		root := fstest.MapFS{}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got, err := CgroupMemory(root); got != c.want || err != nil {
			t.Errorf("%s: %d, %v, want %d", name, got, err, c.want)
		}
	}
}

func TestMemoryLimitLowersDefaultsAndKeepsSettings(t *testing.T) {
	const mib = 1 << 20
	defaults := config.Values{}
	requests, cleaner := defaults.Int(requestsName), defaults.Int(cleanerName)
	lowered := func(requests string) map[string]string {
		return map[string]string{
			requestsName: requests, cleanerName: "16777216",
			"ottla.groups.max.bytes": "67108864", "ottla.group.members.max.bytes": "33554432",
			"ottla.share.groups.max.bytes": "16777216", "ottla.transactional.ids.max.bytes": "33554432",
			"ottla.storage.cache.bytes": "33554432", "ottla.storage.object.bytes": "8388608",
			"ottla.registry.max.bytes": "33554432", "ottla.registry.cache.bytes": "8388608",
			"socket.request.max.bytes": "67108864",
		}
	}
	for _, c := range []struct {
		static, applied map[string]string
		want            Memory
	}{
		{nil, nil, Memory{0, requests, cleaner, 16 * mib, 128 * mib, 1_000_000, 4_000_000}},
		{nil, nil, Memory{64 << 30, requests, cleaner, 16 * mib, 128 * mib, 1_000_000, 4_000_000}},
		{nil, lowered("33554432"),
			Memory{256 * mib, 32 * mib, 16 * mib, 8 * mib, 8 * mib, 74_565, 111_848}},
		{map[string]string{requestsName: "268435456"}, lowered("268435456"),
			Memory{256 * mib, 256 * mib, 16 * mib, 8 * mib, 8 * mib, 74_565, 111_848}},
	} {
		got := splitMemory(c.want.Limit, config.Values{Static: c.static})
		if applied := got.Apply(c.static); got != c.want || !maps.Equal(applied, c.applied) {
			t.Errorf("with %v: %+v and %v, want %+v and %v", c.static, got, applied, c.want, c.applied)
		}
	}
}

func TestRuntimeLimitYieldsToGOMEMLIMIT(t *testing.T) {
	const before = 100 << 30
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(before))
	for _, c := range []struct {
		variable    string
		limit, want int64
	}{{"off", 4 << 30, before}, {"", 0, before}, {"", 4 << 30, 3 << 30}} {
		t.Setenv("GOMEMLIMIT", c.variable)
		LimitRuntime(c.limit)
		if got := debug.SetMemoryLimit(-1); got != c.want {
			t.Errorf("GOMEMLIMIT=%q, limit %d: %d, want %d", c.variable, c.limit, got, c.want)
		}
	}
}

func TestSQSConnectionsFollowBothLimits(t *testing.T) {
	for want, b := range map[int]Budgets{
		10_269: {Descriptors: SplitDescriptors(17_100)},
		32_768: {Descriptors: SplitDescriptors(1 << 20)},
		4096:   {Descriptors: SplitDescriptors(1 << 20), Memory: Memory{Limit: 1 << 30}},
	} {
		if got := b.SQSConnections(); got != want {
			t.Errorf("%+v: %d, want %d", b, got, want)
		}
	}
}
