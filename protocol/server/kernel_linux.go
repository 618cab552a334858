//go:build linux

package server

import "golang.org/x/sys/unix"

// peerClosed tells whether the peer has closed or reset a TCP connection, even if unread bytes hide
// that from a read. No portable call does, so the tag portable keeps this one.
func peerClosed(fd int) bool {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	return err == nil && info.State != unix.BPF_TCP_ESTABLISHED
}
