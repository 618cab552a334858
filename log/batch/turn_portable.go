//go:build !linux || portable

package batch

// startPatientThreads starts none, because POSIX sets the priority of a whole process only. Large
// batches are decompressed on the caller's goroutine, within the same limits.
func startPatientThreads() error { return nil }
