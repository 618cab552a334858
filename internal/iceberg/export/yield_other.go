//go:build !linux

package export

func yieldThread() {}
