//go:build linux && !portable

package log

import (
	"path"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/log/vfs"
)

func TestWhatNobodyReadsLeavesThePageCache(t *testing.T) {
	var kind unix.Statfs_t
	if unix.Statfs(t.TempDir(), &kind) != nil || kind.Type != unix.EXT4_SUPER_MAGIC && kind.Type != unix.XFS_SUPER_MAGIC {
		t.Skip("this file system may keep nothing in the page cache, or everything")
	}
	for name, c := range map[string]struct {
		as       AppendOptions
		old, new bool // are cached
	}{
		"a leader":                {AppendOptions{Origin: Internal}, true, true},
		"a follower that is read": {AppendOptions{Origin: Replica}, true, true},
		"one that is not":         {AppendOptions{Origin: Replica, Standby: true}, false, true},
		"one that catches up":     {AppendOptions{Origin: Replica, Lag: Returning}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := openStore(t, vfs.OS{}, t.TempDir())
			defer s.Close()
			l := openLog(t, s, DefaultConfig(), NopObserver{})
			for b := records(nowMs(), strings.Repeat("x", 500_000)); l.LoadedSize() < 3*cachedTail; mustFlush(t, l) {
				batch.Place(b, l.LogEndOffset(), 0)
				if err := l.Append(b, c.as, &AppendInfo{}); err != nil {
					t.Fatal(err)
				}
			}
			f, err := vfs.OS{}.Open(path.Join(l.path(), segment.Name(0, segment.LogSuffix)))
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			old, new := vfs.Cached(f, 0), vfs.Cached(f, l.LoadedSize()-cachedTail)
			if old != c.old || new != c.new {
				t.Errorf("old records are cached: %v, new ones: %v", old, new)
			}
		})
	}
}
