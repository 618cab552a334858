//go:build !linux || portable

package vfs

// Mount is always nil: without syncfs, files are synced one by one.
func (OS) Mount(string) Mount { return nil }

// OpenBarrier is always nil, like Mount.
func (OS) OpenBarrier(string) Barrier { return nil }
