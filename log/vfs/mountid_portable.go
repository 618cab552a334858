//go:build !linux || portable

package vfs

import (
	"crypto/rand"
	"fmt"

	"golang.org/x/sys/unix"
)

// systemVolumes cannot be unmounted while the machine runs. The second holds the users' files on macOS.
var systemVolumes = []string{"/", "/System/Volumes/Data"}

// MountID implements Mounts. No portable call tells one mount of a volume from the next, so
// only a system volume has a stable id. Any other gets a new id at every call, which makes an unclean
// stop there count as a power cut: the volume may have been unplugged.
func (OS) MountID(dir string) string {
	var here, system unix.Stat_t
	if unix.Stat(dir, &here) == nil {
		for _, volume := range systemVolumes {
			if unix.Stat(volume, &system) == nil && system.Dev == here.Dev {
				return fmt.Sprintf("system volume %d", here.Dev)
			}
		}
	}
	return "unidentified " + rand.Text()
}
