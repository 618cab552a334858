package server

// This file takes a client's address from the PROXY header (versions 1 and 2) with which a load
// balancer begins a connection. The header is read before the connection becomes a Conn, because the
// limits count by address. No byte after it is read, so the Conn gets the socket as it was accepted.

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/pires/go-proxyproto"
)

// At most maxAwaitingHeader connections wait for a header, and fewer if the clients leave too few
// descriptors. minAwaitingHeader may always wait, so that nodes can reach a full broker.
const minAwaitingHeader, maxAwaitingHeader = 8, 4096

const (
	v1MinSize, v1MaxSize = len("PROXY UNKNOWN\r\n"), 107
	v2FixedSize          = 16 // its last two bytes are the length of the rest
)

var (
	errTooManyAwaitHeader = errors.New("too many connections are waiting for a PROXY header")
	errUnexpectedHeader   = errors.New("unexpected PROXY header: this listener takes one only at the start of a " +
		"connection, from an address in ottla.proxy.protocol.peers")
)

// Proxied reports whether the client's address comes from a PROXY header.
func (c *Conn) Proxied() bool { return c.proxied != nil }

// trustsHeaderFrom reports whether peer is one of the listener's load balancers.
func (o *ListenerOptions) trustsHeaderFrom(peer net.Conn) bool {
	return slices.ContainsFunc(o.ProxyPeers, func(p netip.Prefix) bool {
		return p.Contains(ipOf(peer.RemoteAddr()).WithZone(""))
	})
}

// looksLikeHeader reports whether the first five or more bytes of a stream are those of a PROXY header.
func looksLikeHeader(start []byte) bool {
	return bytes.HasPrefix(start, proxyproto.SIGV1) || bytes.HasPrefix(start, proxyproto.SIGV2[:5])
}

// awaitHeader accepts nc once its first bytes have arrived, and returns at once. If too many
// connections wait, the oldest is closed: balancers and clients send at once, so it is the silent one.
func (s *Server) awaitHeader(nc net.Conn, listener *ListenerOptions) {
	resetOnClose(nc, true)
	s.mu.Lock()
	if s.stopped {
		s.mu.Unlock()
		_ = nc.Close() // nothing was sent on it
		return
	}
	var evicted net.Conn
	waiting := len(s.awaitingHeader)
	if waiting >= maxAwaitingHeader || (waiting >= minAwaitingHeader && s.conns.outOfDescriptors(waiting)) {
		evicted = s.awaitingHeader[0]
		s.awaitingHeader = slices.Delete(s.awaitingHeader, 0, 1)
	}
	s.awaitingHeader = append(s.awaitingHeader, nc)
	s.running.Go(func() { s.acceptAfterHeader(nc, listener) })
	s.mu.Unlock()
	if evicted != nil {
		_ = evicted.Close() // its goroutine logs it
	}
}

func (s *Server) acceptAfterHeader(nc net.Conn, listener *ListenerOptions) {
	rest, client, err := readHeader(nc, s.o.HandshakeTimeout)
	s.mu.Lock()
	if at := slices.Index(s.awaitingHeader, nc); at >= 0 {
		s.awaitingHeader = slices.Delete(s.awaitingHeader, at, at+1)
	} else {
		err = errTooManyAwaitHeader
	}
	stopped := s.stopped
	s.mu.Unlock()
	switch {
	case stopped, err == io.EOF, errors.Is(err, syscall.ECONNRESET): // the last two are port probes
		_ = nc.Close() // nothing was sent on it
	case err != nil:
		s.reject(nc, listener.Name, nc.RemoteAddr(), err)
	default:
		s.accept(rest, client, listener)
	}
}

// readHeader consumes the header, if nc begins with one. rest yields the bytes after it. client is nil
// if the connection keeps the peer's address. The error is io.EOF if the peer has left without a byte.
func readHeader(nc net.Conn, timeout time.Duration) (rest net.Conn, client *net.TCPAddr, err error) {
	if err := nc.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return nil, nil, err
	}
	first, rest, err := peekByte(nc)
	// No TLS record begins with either byte, and a first request would have to be over 200 MB.
	if err == nil && (first == proxyproto.SIGV1[0] || first == proxyproto.SIGV2[0]) {
		client, err = parseHeader(rest, first)
	} else if err == io.EOF {
		return nil, nil, err
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read the PROXY header of a peer in ottla.proxy.protocol.peers: %w", err)
	}
	// The loopback interface of a balancer on another host is not this host's.
	if client != nil && (client.IP.IsUnspecified() || (client.IP.IsLoopback() && !ipOf(nc.RemoteAddr()).IsLoopback())) {
		client = nil
	}
	return rest, client, nc.SetReadDeadline(time.Time{})
}

// parseHeader finds the header's end itself, because the parser reads ahead.
func parseHeader(r io.Reader, first byte) (client *net.TCPAddr, err error) {
	var raw bytes.Buffer
	if first == proxyproto.SIGV1[0] {
		_, err = io.CopyN(&raw, r, int64(v1MinSize))
		for err == nil && raw.Len() < v1MaxSize && !bytes.HasSuffix(raw.Bytes(), []byte("\n")) {
			_, err = io.CopyN(&raw, r, 1)
		}
	} else if _, err = io.CopyN(&raw, r, v2FixedSize); err == nil {
		length := binary.BigEndian.Uint16(raw.Bytes()[v2FixedSize-2:])
		_, err = io.CopyN(&raw, r, int64(min(length, proxyproto.MaxV2HeaderSize))) // the parser refuses more
	}
	if err != nil {
		return nil, err
	}
	header, err := proxyproto.Read(bufio.NewReaderSize(&raw, raw.Len()))
	if err != nil {
		return nil, err
	}
	if source, _, isTCP := header.TCPAddrs(); isTCP && header.Command.IsProxy() {
		return source, nil
	}
	return nil, nil
}

// peekByte waits for the first byte of nc. whole still yields that byte, and is nc itself if that is TCP.
func peekByte(nc net.Conn) (first byte, whole net.Conn, err error) {
	b := make([]byte, 1)
	tcp, isTCP := nc.(*net.TCPConn)
	if !isTCP {
		_, err = io.ReadFull(nc, b)
		return b[0], &replayConn{nc, io.MultiReader(bytes.NewReader(b), nc)}, err
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0, nil, err
	}
	var n int
	var peekErr error
	err = raw.Read(func(fd uintptr) bool {
		n, _, peekErr = syscall.Recvfrom(int(fd), b, syscall.MSG_PEEK) // does not block, so no signal interrupts it
		return peekErr != syscall.EAGAIN
	})
	if err == nil && n == 0 {
		err = io.EOF
	}
	return b[0], nc, cmp.Or(err, peekErr)
}

// replayConn is a connection without a descriptor, whose first byte is read again.
type replayConn struct {
	net.Conn
	stream io.Reader
}

func (c *replayConn) Read(b []byte) (int, error) { return c.stream.Read(b) }
