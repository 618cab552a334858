//go:build !linux || portable

package vfs

// The portable build leaves the page cache to the kernel. All of these only save memory or CPU.

func readCached(int, []byte, int64) bool    { return false }
func prefetch(int, int64, int64)            {}
func evict(int, int64, int64)               {}
func resident(int, int64) bool              { return true }
func bypassCache(uintptr) bool              { return false }
func residentRange(int, int64, int64) bool  { return true }
func fullyCached(int, int64, int64) bool    { return true }
func directBuffer(size int) *[]byte         { return alignedBuffer(size) }
func discardBuffer(*[]byte)                 {}
func writeBack(uintptr, int64, int64) error { return nil }
func setDirect(uintptr) bool                { return false }
