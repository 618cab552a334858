//go:build linux && !portable

package vfs

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// BirthTime returns when a file was created, as text. It is empty if the file system does not tell.
func (OS) BirthTime(name string) string {
	var x unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, name, 0, unix.STATX_BTIME, &x) != nil || x.Mask&unix.STATX_BTIME == 0 {
		return ""
	}
	return fmt.Sprintf("%d.%09d", x.Btime.Sec, x.Btime.Nsec)
}
