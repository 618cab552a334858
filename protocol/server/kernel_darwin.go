package server

import "golang.org/x/sys/unix"

// tcpEstablished is TCPS_ESTABLISHED of <netinet/tcp_fsm.h>.
const tcpEstablished = 4

// peerClosed tells whether the peer has closed or reset a TCP connection, even if unread bytes hide
// that from a read.
func peerClosed(fd int) bool {
	info, err := unix.GetsockoptTCPConnectionInfo(fd, unix.IPPROTO_TCP, unix.TCP_CONNECTION_INFO)
	return err == unix.ECONNRESET || err == nil && info.State != tcpEstablished
}
