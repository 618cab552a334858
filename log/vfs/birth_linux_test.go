//go:build linux && !portable

package vfs

import (
	"io/fs"
	"os"
	"testing"
	"testing/fstest"
)

func TestAVolumeHasTheIDOfItsWholeDevice(t *testing.T) {
	sysfs := t.TempDir()
	if err := os.CopyFS(sysfs, fstest.MapFS{
		"nvme0n1/wwid":         {Data: []byte("eui.01\n")},
		"nvme0n1/p1/partition": {Data: []byte("1\n")},
		"259:1":                {Data: []byte("nvme0n1/p1"), Mode: fs.ModeSymlink},
		"dm-0/dm/uuid":         {Data: []byte("LVM-a\n")},
		"vda/serial":           {},
	}); err != nil {
		t.Fatal(err)
	}
	for device, want := range map[string]string{
		"nvme0n1": "eui.01", "259:1": "eui.01", "dm-0": "LVM-a", "vda": "", "0:40": "",
	} {
		if got := volumeID(sysfs + "/" + device); got != want {
			t.Errorf("%s has the id %q, want %q", device, got, want)
		}
	}
}
