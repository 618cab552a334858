package vfs

import (
	"os"
	"time"
)

// RoundTrip goes by direct writes, because a volume's host may answer reads from a cache.
func (OS) RoundTrip(name string, enough time.Duration) (quickest time.Duration) {
	const tries = 8
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, fileMode)
	if err != nil {
		return 0
	}
	defer f.Close()
	if !setDirect(f.Fd()) {
		return 0
	}
	block := Aligned(DirectBlock)
	for try := 0; try == 0 || (try < tries && quickest >= enough); try++ {
		began := time.Now()
		if _, err := f.WriteAt(block, 0); err != nil { // the log's own writes report a failing disk
			return 0
		}
		if took := time.Since(began); try == 0 || took < quickest {
			quickest = took
		}
	}
	return quickest
}

// RoundTrip bypasses the rules.
func (f *Faulty) RoundTrip(name string, enough time.Duration) time.Duration {
	return f.fs.RoundTrip(name, enough)
}
