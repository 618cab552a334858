//go:build !linux || portable

package node

import (
	"net"
	"time"
)

// nodeDialer returns the dialer for connections to other nodes. Without TCP_USER_TIMEOUT, keep-alive
// probes end an idle connection to a dead host after about deadHostTimeout. A connection with
// unacknowledged data lasts until the system stops retransmitting, or until a write times out.
func nodeDialer() *net.Dialer {
	const probes = 3
	return &net.Dialer{KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: deadHostTimeout - probes*time.Second, Interval: time.Second, Count: probes,
	}}
}
