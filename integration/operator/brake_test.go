package operator

// This file pauses the loops in which franz-go retries at once, and so would stop the bubble's clock.

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
)

// brake is a logger that sleeps in the loop of AddPartitionsToTxn.
type brake struct{}

func (brake) Level() kgo.LogLevel { return kgo.LogLevelWarn }

func (brake) Log(_ kgo.LogLevel, message string, _ ...any) {
	if strings.HasPrefix(message, "unable to AddPartitionsToTxn") {
		time.Sleep(100 * time.Millisecond)
	}
}

func dialWithBrake(dial admin.DialFunc) admin.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &brakedConn{Conn: conn}, nil
	}
}

// brakedConn delays a Fetch if no time has passed since the last one. It does not sleep, because the client may hold a
// mutex while it waits for a write, and a goroutine that waits for a mutex stops the clock too.
type brakedConn struct {
	net.Conn
	lastFetch atomic.Int64
}

// Write gets one whole request. A Fetch has its connection to itself.
func (c *brakedConn) Write(request []byte) (int, error) {
	now := time.Now().UnixNano()
	if kmsg.Key(binary.BigEndian.Uint16(request[4:])) != kmsg.Fetch || c.lastFetch.Swap(now) != now {
		return c.Conn.Write(request)
	}
	request = bytes.Clone(request)
	time.AfterFunc(5*time.Millisecond, func() {
		if _, err := c.Conn.Write(request); err != nil {
			c.Close() // fails the read of the response
		}
	})
	return len(request), nil
}
