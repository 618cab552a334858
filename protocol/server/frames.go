package server

// This file splits the bytes that the reader has read into request frames. A frame's length does not count itself:
//
//	0        4     6         8                12
//	| length | key | version | correlation id | client id, tags, body …
//
// The first eight bytes give a frame's size and, by its key, its limit. So no more is held of one that is too large.

import (
	"encoding/binary"
	"fmt"
	"time"

	"ottla/protocol/wire"
)

const (
	lengthSize = 4
	peekSize   = 8
	minLength  = 8 // key, version, correlation id
)

// frameKey returns the API key of a frame of which peekSize bytes have arrived.
func frameKey(frame []byte) int16 { return int16(binary.BigEndian.Uint16(frame[lengthSize:])) }

// frameSize returns the size of the frame at the start of b, or 0 if too little has arrived to tell. An error means
// that the frame must not be read.
func (r *reader) frameSize(b []byte) (int, error) {
	if len(b) < lengthSize {
		return 0, nil
	}
	c, length := r.conn, int32(binary.BigEndian.Uint32(b))
	if c.login.rawFrames {
		return rawFrameSize(length)
	}
	if length < minLength {
		return 0, fmt.Errorf("request size %d is too small for a Kafka request header", length)
	}
	if len(b) < peekSize {
		return 0, nil
	}
	key := frameKey(b)
	if limit := r.maxFrame(key); int64(length) > int64(limit) {
		if looksLikeHeader(b) {
			return 0, errUnexpectedHeader
		}
		err := fmt.Errorf("request size %d exceeds the limit of %d bytes for API key %d: the request is too large, "+
			"or the client uses TLS or another protocol", length, limit, key)
		if report := c.server.o.Oversized; report != nil {
			report(c, int(length), b[lengthSize:], err)
		}
		return 0, err
	}
	return lengthSize + int(length), nil
}

// maxFrame is the largest frame that the connection may send.
func (r *reader) maxFrame(key int16) int {
	c, o := r.conn, &r.conn.server.o
	switch {
	case c.OnProbation() || c.login.pending.Load():
		return min(o.MaxFrame(key), wire.MaxUnauthenticatedFrame)
	case o.MaxPeerFrame != nil && c.isNode():
		return o.MaxPeerFrame(key)
	default:
		return o.MaxFrame(key)
	}
}

// keepRest keeps the incomplete frame that follows the used bytes, and makes room for the rest of it. It may wait for
// the memory budget.
func (r *reader) keepRest(used int) error {
	in := &r.in
	rest := in.pending()[used:]
	if len(rest) == 0 {
		in.drop()
		in.headSize, in.frameStart, in.frameSize = 0, time.Time{}, 0
		return nil
	}
	size, err := r.frameSize(rest)
	if err != nil {
		return err
	}
	if used > 0 || !in.inFrame() {
		in.frameStart, in.hadAtGrant = time.Now(), 0
	}
	in.frameSize = size
	switch {
	case len(rest) < peekSize || in.buf == nil:
		in.headSize = copy(in.head[:], rest)
		in.drop()
		return nil
	case size <= len(in.buf.b):
		in.have = copy(in.buf.b, rest)
	case used == 0 && in.charged.untrusted && size <= in.charged.size: // its memory is reserved, and its buffer grows
		if len(rest) == len(in.buf.b) {
			in.move(rest, in.charged.bufferSize(len(rest)))
		}
	case len(rest) < smallBuffer: // announcing a frame is not enough to get memory for it
		in.keepSmall(rest)
	default:
		if err := r.moveToLarger(rest, size); err != nil {
			return err
		}
	}
	in.headSize = 0
	in.setLimit(size)
	return nil
}

// moveToLarger reserves memory for a whole frame and moves its start to a larger buffer. The old buffer's bytes return
// to the budget first, because holding some while waiting for more could deadlock. A frame gets no memory before the
// response queue has room for its call.
func (r *reader) moveToLarger(rest []byte, size int) error {
	in := &r.in
	in.uncharge()
	if err := r.awaitRoomInQueue(); err != nil {
		return err
	}
	claim := frameClaim{
		size: classSize(classFor(max(size, in.usual))), from: r.conn.share(), untrusted: size > growth*in.largest,
	}
	asked := time.Now()
	if err := r.acquire(claim); err != nil {
		return err
	}
	in.move(rest, claim.bufferSize(len(rest)))
	in.charge(claim)
	in.frameStart = time.Now() // the wait does not count against the client
	if in.frameStart.Sub(asked) >= gracePeriod {
		in.hadAtGrant = in.have
	}
	return nil
}

// acquire takes memory for a frame. If it has to wait, it ends the pass first, whose responses hold memory too.
func (r *reader) acquire(claim frameClaim) error {
	if claim.tryAcquire() {
		return nil
	}
	r.endPass()
	defer r.beginPass()
	if !claim.acquire(r.conn.done, r.conn.server.stop) {
		return r.conn.stopCause()
	}
	return nil
}
