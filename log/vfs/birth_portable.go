//go:build !linux || portable

package vfs

// BirthTime is empty, because no portable call tells when a file was created.
func (OS) BirthTime(string) string { return "" }

// VolumeID is empty, because no portable call identifies a block device.
func (OS) VolumeID(string) string { return "" }

// OnNetwork is false, because no portable call names a file system.
func (OS) OnNetwork(string) bool { return false }
