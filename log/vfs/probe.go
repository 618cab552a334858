package vfs

import "time"

// RoundTrip measures the disk's smallest request. It returns the quickest of a few direct reads of a file's first
// block, or the first that takes less than enough. It returns 0 if there can be none, and leaves an error for the
// file's owner to meet.
func RoundTrip(fsys FS, name string, enough time.Duration) (quickest time.Duration) {
	const tries = 8
	f, err := fsys.OpenReadOnly(name)
	if err != nil {
		return 0
	}
	defer f.Close()
	if fd, ok := f.FD(); !ok || !setDirect(fd) {
		return 0
	}
	block := Aligned(DirectBlock)
	for try := 0; try == 0 || (try < tries && quickest >= enough); try++ {
		began := time.Now()
		if n, _ := f.ReadAt(block, 0); n == 0 { // a file that is shorter than the block ends the read with an error
			return 0
		}
		if took := time.Since(began); try == 0 || took < quickest {
			quickest = took
		}
	}
	return quickest
}
