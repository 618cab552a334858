package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A response on the wire. The length does not count itself, and only flexible headers have the empty tag section:
//
//	| length (4) | correlation id (4) | 0 (1) | body: byte runs and ranges …
const maxReplyHeader = 9

const (
	// sendfileFrom is the smallest file range that is worth a sendfile. Smaller ones are copied behind their header.
	sendfileFrom = 8 << 10
	// copyUpTo is the largest byte run that is gathered with its neighbours; a larger one is sent from where it lies.
	copyUpTo = 8 << 10
	// gatherSize is the largest buffer for what is gathered.
	gatherSize = 64 << 10
	// sendAtMost is how much is sent under one write deadline.
	sendAtMost = 1 << 20
)

// output writes responses to the socket. It belongs to the writer, and holds a buffer only during sendAll.
type output struct {
	nc           net.Conn
	socket       socket
	raw          syscall.RawConn // nil: only nc.Write
	tls          *tlsStream      // nil: plaintext
	writeTimeout time.Duration
	metrics      *Metrics
	deadline     time.Time

	hold        memoryHold // the memory of the connection's responses
	begun       time.Time  // when sendAll began
	sent, total int        // bytes of it

	burstWriter *burstWriter // the writer, if it is one of those and has not detached

	buf    *buffer // what is gathered
	have   int
	header [maxReplyHeader]byte

	// For the callbacks of RawConn.Write, stored so that no call allocates.
	sendFn func(fd uintptr) bool
	bytes  []byte // still to be sent by sendFn
	more   bool   // other bytes follow them at once
	err    error
	sendfileState
}

func (o *output) init(c *Conn) {
	o.nc, o.socket, o.writeTimeout, o.metrics = c.nc, c.nc, c.server.o.WriteTimeout, c.server.o.Metrics
	if c.raw != nil {
		o.raw, o.sendFn = c.raw, o.send
		o.prepareSendfile()
	}
}

// sendAll sends the responses of the calls, which have size bytes together.
func (o *output) sendAll(calls []*Call, size int) error {
	gather := gatherSize
	if o.tls != nil {
		gather = sealAtMost // every range is copied, so larger writes pay
	}
	o.buf, o.have = takeBuffer(min(size, gather)), 0
	o.begun, o.sent, o.total = time.Now(), 0, size
	defer func() {
		o.hold.onTime()
		o.buf.put()
		o.buf = nil
	}()
	for _, call := range calls {
		if call.outcome == replyNever {
			continue
		}
		if err := o.reply(call); err != nil {
			return err
		}
	}
	return o.flush(false)
}

func (o *output) reply(call *Call) error {
	r := &call.Reply
	if r.Len() > maxReply {
		return fmt.Errorf("response of %d bytes for API key %d: %w", r.Len(), call.Key, errReplyTooLarge)
	}
	if err := o.run(o.replyHeader(call)); err != nil {
		return err
	}
	var body []byte
	if r.buf != nil {
		body = r.buf.b
	}
	sent := 0
	for i := range r.ranges {
		rg := &r.ranges[i]
		if err := o.run(body[sent:rg.at]); err != nil {
			return err
		}
		sent = rg.at
		if err := o.sourceRange(rg); err != nil {
			return err
		}
	}
	return o.run(body[sent:])
}

// replyHeader returns the bytes that precede the body of a reply.
func (o *output) replyHeader(call *Call) []byte {
	h := o.header[:lengthSize]
	if !call.Raw {
		h = binary.BigEndian.AppendUint32(h, uint32(call.CorrelationID))
		if call.Reply.flexible {
			h = append(h, 0)
		}
	}
	binary.BigEndian.PutUint32(h, uint32(len(h)-lengthSize+call.Reply.Len()))
	return h
}

// maxReply is what the length of a frame can tell.
const maxReply = math.MaxInt32 - maxReplyHeader

var errReplyTooLarge = errors.New("larger than the protocol's limit of 2 GiB")

// run sends bytes, small ones gathered.
func (o *output) run(b []byte) error {
	if len(b) > copyUpTo && o.tls == nil {
		if err := o.flush(true); err != nil {
			return err
		}
		return o.write(b, false)
	}
	for len(b) > 0 {
		n := copy(o.buf.b[o.have:], b)
		o.have += n
		b = b[n:]
		if len(b) > 0 {
			if err := o.flush(true); err != nil {
				return err
			}
		}
	}
	return nil
}

// sendable is the descriptor of a range that sendfile is worth asking for: FD may cost its source something.
func (o *output) sendable(r *sourceRange) (uintptr, bool) {
	if o.raw == nil || o.tls != nil || r.size < sendfileFrom {
		return 0, false
	}
	if r.source.Buffered(r.pos) {
		return 0, false
	}
	return r.source.FD()
}

// sourceRange sends a range: large ones of files by sendfile on plain TCP, others through the buffer.
func (o *output) sourceRange(r *sourceRange) error {
	if sent, err := o.trySendfile(r); sent {
		return err
	}
	if b, ok := r.source.Memory(); ok && r.pos+int64(r.size) <= int64(len(b)) {
		return o.run(b[r.pos:][:r.size])
	}
	for pos, left := r.pos, r.size; left > 0; {
		if o.have == len(o.buf.b) {
			if err := o.flush(true); err != nil {
				return err
			}
		}
		part := o.buf.b[o.have:min(len(o.buf.b), o.have+left)]
		if n, err := r.source.ReadAt(part, pos); n < len(part) {
			// Not %w: the file's io.EOF must not pass for a client that has hung up.
			return fmt.Errorf("%w: read %d of %d bytes: %v", errShortRange, n, len(part), err)
		}
		o.have += len(part)
		pos += int64(len(part))
		left -= len(part)
	}
	return nil
}

var errShortRange = errors.New("log segment is shorter than the range being sent")

// flush sends what is gathered. With more, the kernel holds back a partial TCP segment, so other bytes must follow.
func (o *output) flush(more bool) error {
	n := o.have
	o.have = 0
	if n == 0 {
		return nil
	}
	return o.write(o.buf.b[:n], more)
}

func (o *output) write(b []byte, more bool) error {
	o.metrics.sent(len(b))
	if o.tls != nil {
		return o.writeTLS(b, more)
	}
	return o.writeSocket(b, more)
}

// writeSocket sends b as it is.
func (o *output) writeSocket(b []byte, more bool) error {
	for len(b) > 0 {
		if err := o.armDeadline(); err != nil {
			return err
		}
		part := b[:min(len(b), sendAtMost)]
		n, err := len(part), error(nil)
		if o.raw == nil {
			n, err = o.nc.Write(part)
		} else {
			o.bytes, o.more, o.err = part, more || len(b) > len(part), nil
			err = o.callback(o.sendFn)
			n -= len(o.bytes)
			o.bytes = nil
		}
		if err != nil {
			return writeError(err)
		}
		b = b[n:]
		o.sent += n
	}
	return nil
}

func (o *output) callback(f func(uintptr) bool) error {
	if err := o.raw.Write(f); err != nil {
		return err
	}
	return o.err
}

// send is the callback for bytes. If the socket fills after some progress, it returns instead of waiting, so that each
// wait gets a fresh deadline.
func (o *output) send(fd uintptr) bool {
	progress := false
	for len(o.bytes) > 0 {
		n, err := sendBytes(int(fd), o.bytes, o.more)
		switch {
		case err == unix.EINTR:
		case err == unix.EAGAIN:
			return progress || o.wouldBlock()
		case err != nil:
			o.err = err
			return true
		default:
			o.bytes = o.bytes[n:]
			progress = true
		}
	}
	return true
}

// wouldBlock is called before the writer waits for the client. It returns false, which has RawConn.Write wait.
func (o *output) wouldBlock() bool {
	if o.burstWriter != nil {
		o.burstWriter.detach()
		o.burstWriter = nil
	}
	return false
}

// armDeadline moves the write deadline only when half of it has passed. So a client that reads nothing is closed after
// between half and all of the timeout.
func (o *output) armDeadline() error {
	now := time.Now()
	o.hold.pace(now, o.begun, o.sent, o.total, o.writeTimeout)
	if o.deadline.Sub(now) >= o.writeTimeout/2 {
		return nil
	}
	o.deadline = now.Add(o.writeTimeout)
	return o.socket.SetWriteDeadline(o.deadline)
}

func writeError(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return errWriteTimeout
	}
	return err
}
