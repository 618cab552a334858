//go:build linux && !portable

package vfs

// linuxCalls tells whether OS has fallocate and leases.
const linuxCalls = true
