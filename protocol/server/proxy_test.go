package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/protocol/memnet"
)

const (
	v1Header    = "PROXY TCP4 192.0.2.1 192.0.2.9 4000 9092\r\n"
	v2Signature = "\r\n\r\n\x00\r\nQUIT\n"
	v2Addresses = "\xc0\x00\x02\x02\xc0\x00\x02\x09\x0f\xa0\x23\x84" // 192.0.2.2:4000 to 192.0.2.9:9092
	v2Header    = v2Signature + "\x21\x11\x00\x0c" + v2Addresses
)

func trusting(o ListenerOptions, peers string) ListenerOptions {
	o.Name, o.ProxyPeers = "TEST", []netip.Prefix{netip.MustParsePrefix(peers)}
	return o
}

// tellAddress answers with the client's IP address, and with its port too if a header has given it.
func tellAddress(c *Call) {
	address := c.Conn.IP().String()
	if c.Conn.Proxied() {
		address = fmt.Sprint(address, " ", c.Conn.RemoteAddr().(*net.TCPAddr).Port)
	}
	c.Reply.SetBuf(append(c.Reply.Buf(), address...))
	c.Done()
}

// headed sends a header in one write with the first bytes of the stream.
type headed struct {
	net.Conn
	header string
}

func (c *headed) Write(b []byte) (int, error) {
	_, err := c.Conn.Write(append([]byte(c.header), b...))
	c.header = ""
	return len(b), err
}

func (f *fixture) dialWithHeader(header string, o ListenerOptions) net.Conn {
	var c net.Conn = &headed{f.dial(), header}
	if o.TLS != nil {
		c = tlsClient(c)
	}
	f.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (f *fixture) wantLogged(want string) {
	f.t.Helper()
	if lines := f.logs.lines(); len(lines) != 1 || !strings.Contains(lines[0], want) {
		f.t.Errorf("want one line with %q, got %q", want, lines)
	}
}

func plaintextAndTLS(t *testing.T, run func(*testing.T, ListenerOptions)) {
	t.Run("plaintext", func(t *testing.T) { run(t, ListenerOptions{}) })
	t.Run("TLS", func(t *testing.T) { run(t, tlsListener()) })
}

func TestAListedPeerNamesTheClient(t *testing.T) {
	plaintextAndTLS(t, func(t *testing.T, o ListenerOptions) {
		hasDescriptor := dispatcherFunc(func(c *Call) {
			if _, isTCP := c.Conn.nc.(*net.TCPConn); !isTCP || c.Conn.raw == nil {
				t.Errorf("the connection is a %T", c.Conn.nc)
			}
			tellAddress(c)
		})
		f := startTCPListener(t, Options{Dispatcher: hasDescriptor}, trusting(o, "127.0.0.0/8"))
		for _, c := range [][2]string{
			{v1Header, "192.0.2.1 4000"},
			{"PROXY TCP6 2001:db8::1 2001:db8::9 4000 9092\r\n", "2001:db8::1 4000"},
			{"PROXY TCP6 ::ffff:192.0.2.1 ::ffff:192.0.2.9 4000 9092\r\n", "192.0.2.1 4000"},
			{"PROXY TCP4 127.0.0.7 127.0.0.1 4000 9092\r\n", "127.0.0.7 4000"},
			{v2Header, "192.0.2.2 4000"},
			{v2Signature + "\x21\x11\x00\x12" + v2Addresses + "\xea\x00\x03vpc", "192.0.2.2 4000"},
			{"PROXY UNKNOWN\r\n", "127.0.0.1"},
			{v2Signature + "\x20\x00\x00\x00", "127.0.0.1"},
			{v2Signature + "\x20\x11\x00\x0c" + v2Addresses, "127.0.0.1"}, // LOCAL, with addresses to ignore
			{"", "127.0.0.1"},
		} {
			conn := f.dialWithHeader(c[0], o)
			send(t, conn, request(keyEcho, 1, ""))
			wantReply(t, conn, 1, c[1])
		}
		if lines := f.logs.lines(); len(lines) > 0 {
			t.Errorf("logged %q", lines)
		}
	})
}

func TestAHeaderFromAnotherPeerClosesTheConnection(t *testing.T) {
	plaintextAndTLS(t, func(t *testing.T, o ListenerOptions) {
		for _, listener := range []ListenerOptions{o, trusting(o, "192.0.2.0/24")} {
			for _, header := range []string{v1Header, v2Header} {
				f := startTCPListener(t, Options{Dispatcher: dispatcherFunc(echo)}, listener)
				c := f.dialWithHeader(header, ListenerOptions{})
				send(t, c, request(keyEcho, 1, ""))
				wantClosed(t, c)
				f.shutdown()
				f.wantLogged(errUnexpectedHeader.Error())
			}
		}
	})
}

func TestAClientCannotAddAHeaderToTheBalancers(t *testing.T) {
	f := startTCPListener(t, Options{Dispatcher: dispatcherFunc(echo)}, trusting(ListenerOptions{}, "127.0.0.1/32"))
	c := f.dialWithHeader(v1Header+v2Header, ListenerOptions{})
	send(t, c, request(keyEcho, 1, ""))
	wantClosed(t, c)
	f.shutdown()
	f.wantLogged(`peer=192.0.2.1:4000`)
}

// behindBalancer runs a test on a network in memory, where the listed peer is not on loopback.
func behindBalancer(t *testing.T, o Options, run func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		l, err := network.Listen("10.0.0.1:9092")
		if err != nil {
			t.Fatal(err)
		}
		o.Dispatcher = dispatcherFunc(tellAddress)
		f := startListener(t, o, trusting(ListenerOptions{}, "10.0.0.2/32"), l, func() net.Conn {
			c, err := network.Host("10.0.0.2")(context.Background(), "tcp", "10.0.0.1:9092")
			if err != nil {
				t.Fatal(err)
			}
			return c
		})
		defer f.shutdown()
		run(t, f)
	})
}

func (f *fixture) wantAddress(header, want string) {
	f.t.Helper()
	c := f.dialWithHeader(header, ListenerOptions{})
	send(f.t, c, request(keyEcho, 1, ""))
	wantReply(f.t, c, 1, want)
}

func TestABalancerOnAnotherHostCannotNameALoopbackAddress(t *testing.T) {
	behindBalancer(t, Options{}, func(t *testing.T, f *fixture) {
		for _, addresses := range []string{
			"TCP4 127.0.0.1 127.0.0.1", "TCP6 ::1 ::1", "TCP6 ::ffff:127.0.0.1 ::1", "TCP4 0.0.0.0 0.0.0.0",
		} {
			f.wantAddress("PROXY "+addresses+" 4000 9092\r\n", "10.0.0.2")
		}
	})
}

func TestConnectionLimitsCountByTheHeadersAddress(t *testing.T) {
	behindBalancer(t, Options{MaxConnectionsPerIP: 1}, func(t *testing.T, f *fixture) {
		f.wantAddress(v1Header, "192.0.2.1 4000")
		f.wantAddress(v2Header, "192.0.2.2 4000")
		c := f.dial()
		send(t, c, []byte(v1Header))
		wantClosed(t, c)
		f.wantLogged(`peer=192.0.2.1:4000 err="` + errTooManyConnectionsPerIP.Error())
	})
}

func TestAHeaderMayArriveInPieces(t *testing.T) {
	behindBalancer(t, Options{}, func(t *testing.T, f *fixture) {
		for header, want := range map[string]string{v1Header: "192.0.2.1 4000", v2Header: "192.0.2.2 4000"} {
			c := f.dial()
			for piece := range slices.Chunk([]byte(header), 1) {
				send(t, c, piece)
				synctest.Wait()
			}
			time.Sleep(time.Minute) // the header's deadline has ended with it
			send(t, c, request(keyEcho, 1, ""))
			wantReply(t, c, 1, want)
		}
	})
}

func TestAMalformedOrLateHeaderClosesTheConnection(t *testing.T) {
	for _, header := range []string{
		"", v1Header[:20], v2Header[:20], "PROXY TCP4 a b 1 2\r\n", "PROXY " + strings.Repeat("x", 200),
		"POST / HTTP/1.1\r\n", v2Signature + "\x31\x11\x00\x0c" + v2Addresses,
		v2Signature + "\x21\x11\xff\xff" + strings.Repeat("x", 5000),
	} {
		behindBalancer(t, Options{}, func(t *testing.T, f *fixture) {
			c := f.dial()
			send(t, c, []byte(header))
			wantClosed(t, c)
			f.wantLogged("read the PROXY header of a peer in ottla.proxy.protocol.peers")
		})
	}
}

func TestAPortProbeIsNotLogged(t *testing.T) {
	behindBalancer(t, Options{}, func(t *testing.T, f *fixture) {
		for _, header := range []string{"", v2Signature + "\x20\x00\x00\x00"} {
			c := f.dial()
			send(t, c, []byte(header))
			synctest.Wait()
			if err := c.Close(); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if lines := f.logs.lines(); len(lines) > 0 {
			t.Errorf("logged %q", lines)
		}
	})
}

func TestTheOldestSilentPeerMakesRoom(t *testing.T) {
	for descriptors, limit := range map[int]int{0: maxAwaitingHeader, 20: 20, 2: minAwaitingHeader} {
		behindBalancer(t, Options{}, func(t *testing.T, f *fixture) {
			f.mu.Lock()
			f.conns.descriptors = descriptors
			f.mu.Unlock()
			oldest := f.dial()
			for range limit - 1 {
				synctest.Wait()
				f.dial()
			}
			f.wantAddress(v1Header, "192.0.2.1 4000")
			synctest.Wait()
			f.wantLogged(errTooManyAwaitHeader.Error())
			wantClosed(t, oldest)
		})
	}
}

func TestShutdownEndsTheWaitForAHeader(t *testing.T) {
	f := startTCPListener(t, Options{Dispatcher: dispatcherFunc(tellAddress), HandshakeTimeout: time.Hour},
		trusting(ListenerOptions{}, "127.0.0.1/32"))
	silent := f.dial()
	defer silent.Close()
	f.wantAddress(v1Header, "192.0.2.1 4000") // so the silent one has been accepted, and holds nobody up
	f.shutdown()
	if _, err := io.ReadAll(silent); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the connection is still open: %v", err)
	}
}
