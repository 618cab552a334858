package vfs

import "strings"

// bootFile is where Linux has an id that changes with every boot.
const bootFile = "/proc/sys/kernel/random/boot_id"

// BootID identifies the current boot of the machine; empty if it is not known. It is read through
// fsys, so a file system in memory has none unless a test writes bootFile.
func BootID(fsys FS) string { return bootID(fsys, kernelBootID) }

// bootID asks the kernel where there is no bootFile, but only on behalf of the machine's own disks.
func bootID(fsys FS, fromKernel func() string) string {
	f, err := fsys.OpenReadOnly(bootFile)
	if err != nil {
		if isOS(fsys) {
			return fromKernel()
		}
		return ""
	}
	defer func() { _ = f.Close() }() // only read
	b := make([]byte, 128)
	n, _ := f.ReadAt(b, 0) // the id is shorter, so the error is io.EOF
	return strings.TrimSpace(string(b[:n]))
}

// isOS tells whether fsys is OS, or OS below wrappers of this package.
func isOS(fsys FS) bool {
	switch f := fsys.(type) {
	case OS:
		return true
	case *Faulty:
		return isOS(f.fs)
	case *Opener:
		return isOS(f.FS)
	case *Reserve:
		return isOS(f.FS)
	case *Watch:
		return isOS(f.FS)
	case *caseGuard:
		return isOS(f.FS)
	}
	return false
}
