package checkpoint

import (
	"strings"

	"ottla/log/vfs"
)

// MountName is the file of a log directory that says under which mount of its file system the
// directory was last written to. It is one line, which is only ever compared as a whole.
const MountName = "ottla.mount"

// ReadMount returns that line; fs.ErrNotExist if there is no file, ErrMalformed if it is too large.
func ReadMount(fsys vfs.FS, dir string) (string, error) {
	data, err := read(fsys, dir, MountName, maxSmall)
	return strings.TrimSuffix(string(data), "\n"), err
}

// WriteMount replaces the file, durably.
func WriteMount(fsys vfs.FS, dir, mount string) error {
	return replace(fsys, dir, MountName, []byte(mount+"\n"))
}
