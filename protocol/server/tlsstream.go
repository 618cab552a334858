package server

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"ottla/protocol/listener/certs"
)

// tlsStream encrypts and decrypts beside a connection's socket. After the handshake, crypto/tls
// never waits for a TCP socket: it reads inside the reader's RawConn callback, and writes to memory,
// from where the writer sends many records with one system call. So a TLS connection drains its
// socket in one pass, joins the batch poller and notices a hang-up exactly as a plaintext one does.
type tlsStream struct {
	conn      *tls.Conn
	transport transport
	err       error // the reader's: ends the stream, once the bytes before it were returned
}

func newTLSStream(nc net.Conn, config *tls.Config) *tlsStream {
	s := &tlsStream{transport: transport{Conn: nc, handshaking: true, fd: noDescriptor}}
	s.conn = certs.Accept(&s.transport, config)
	return s
}

// read decrypts into b until b is full or the socket has no complete record left. It returns what
// unix.Read would: EAGAIN if there is nothing yet.
func (s *tlsStream) read(fd int, b []byte) (int, error) {
	t := &s.transport
	t.fd, t.short = fd, false
	total := 0
	for total < len(b) && s.err == nil {
		// Before the first byte only EAGAIN may end the loop: a short read can hide the peer's EOF.
		t.delivered = total > 0
		n, err := s.conn.Read(b[total:])
		total += n
		if err == errWouldBlock {
			break
		}
		if s.err = err; err == io.ErrUnexpectedEOF {
			s.err = io.EOF // a hang-up inside a record is as normal as one inside a frame
		}
	}
	t.fd = noDescriptor
	switch {
	case total > 0:
		return total, nil
	case s.err != nil:
		return 0, s.err
	}
	return 0, unix.EAGAIN
}

// failed reports whether the next read returns an error, which no socket event will announce.
func (s *tlsStream) failed() bool { return s != nil && s.err != nil }

const (
	// maxRecord is the most plaintext in a TLS record.
	maxRecord = 16 << 10
	// recordOverhead bounds a record's header, nonce, padding and tag in every supported suite.
	recordOverhead = 128
	// sealAtMost is how much plaintext is encrypted for one system call. A connection whose peer does
	// not read holds this much plaintext and as much ciphertext.
	sealAtMost = 128 << 10
)

// seal encrypts b, of at most sealAtMost bytes, into a pooled buffer that the caller sends and puts
// back. Records that the reader has queued come first. The caller has the writer's role.
func (s *tlsStream) seal(b []byte) (*buffer, error) {
	out := takeBuffer(len(b) + (len(b)/maxRecord+1)*recordOverhead)
	s.transport.collect(out.b[:0])
	_, err := s.conn.Write(b)
	out.b = s.transport.take()
	return out, err
}

// writeTLS is write for a TLS connection.
func (o *output) writeTLS(b []byte, more bool) error {
	for len(b) > 0 {
		n := min(len(b), sealAtMost)
		records, err := o.tls.seal(b[:n])
		if err == nil {
			sent := o.sent
			err = o.writeSocket(records.b, more || n < len(b))
			o.sent = sent + n // the pace of a reply is measured in plaintext
		}
		records.put()
		if err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

// transport is the net.Conn under crypto/tls. During the handshake it is the accepted connection.
type transport struct {
	net.Conn
	handshaking bool
	heard       bool // the peer has sent a byte of the handshake

	// Owned by the reader.
	fd        int  // the socket inside a RawConn callback; otherwise noDescriptor, and Read waits on Conn
	short     bool // the last read emptied the socket, so another would only return EAGAIN or EOF
	delivered bool // tlsStream.read has bytes to return, so its caller does not wait for the socket

	mu         sync.Mutex
	records    []byte // encrypted and not sent yet, in order
	collecting bool   // the writer is between collect and take
}

const noDescriptor = -1

// wouldBlock is a temporary net.Error: crypto/tls keeps a partial record and can be called again.
type wouldBlock struct{}

func (wouldBlock) Error() string   { return "the socket has no more data" }
func (wouldBlock) Timeout() bool   { return true }
func (wouldBlock) Temporary() bool { return true }

var errWouldBlock net.Error = wouldBlock{}

func (t *transport) Read(b []byte) (int, error) {
	if t.fd == noDescriptor {
		n, err := t.Conn.Read(b)
		t.heard = t.heard || n > 0
		return n, err
	}
	if t.short && t.delivered {
		t.short = false
		return 0, errWouldBlock
	}
	for {
		n, err := unix.Read(t.fd, b)
		switch {
		case err == unix.EINTR:
		case err == unix.EAGAIN:
			return 0, errWouldBlock
		case err != nil:
			return 0, err
		case n == 0:
			return 0, io.EOF
		default:
			t.short = n < len(b)
			return n, nil
		}
	}
}

// maxQueued bounds the records that reading produces (alerts and answers to key updates). They
// leave with the next response.
const maxQueued = 4 << 10

var errTooManyKeyUpdates = errors.New("too many TLS key updates without a response in between")

// Write queues records. It never waits after the handshake.
func (t *transport) Write(b []byte) (int, error) {
	if t.handshaking {
		return t.Conn.Write(b)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.collecting && len(t.records)+len(b) > maxQueued {
		return 0, errTooManyKeyUpdates
	}
	t.records = append(t.records, b...)
	return len(b), nil
}

// SetWriteDeadline does nothing: crypto/tls calls it around close_notify, and deadlines are the
// writer's.
func (t *transport) SetWriteDeadline(time.Time) error { return nil }

// collect makes into the place for queued records and those that follow.
func (t *transport) collect(into []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.records, t.collecting = append(into, t.records...), true
}

// take removes and returns the queued records.
func (t *transport) take() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	records := t.records
	t.records, t.collecting = nil, false
	return records
}
