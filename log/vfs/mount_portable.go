//go:build !linux || portable

package vfs

// Mount is always nil: without syncfs, files are synced one by one.
func (OS) Mount(string) Mount { return nil }
