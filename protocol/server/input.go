package server

import (
	"time"

	"ottla/internal/base/mem"
)

// input is the bytes that a reader has read and not dispatched. Between passes that is at most the start of one frame.
// Fewer than peekSize bytes stay in head, so that an idle connection holds no buffer. All buffers but the smallest are
// charged to the memory budget.
type input struct {
	buf   *buffer // nil: the bytes are in head
	have  int     // bytes in buf
	limit int     // how far buf may be filled

	head     [peekSize]byte
	headSize int

	frameStart time.Time // when the incomplete frame began; zero if there is none
	frameSize  int       // its size; 0 if not known yet
	hadAtGrant int       // its bytes when it got memory after a long wait; otherwise 0

	charged frameClaim // what buf has taken from the budget
	hold    memoryHold // the same, for Server.reclaim
	largest int        // size of the largest complete frame so far

	usual      int // size of the buffer with which a pass begins; see adapt
	smallReads int
}

func (in *input) inFrame() bool { return !in.frameStart.IsZero() }

func (in *input) pending() []byte {
	if in.buf == nil {
		return in.head[:in.headSize]
	}
	return in.buf.b[:in.have]
}

// take gets the buffer for a pass. It has the usual size if the budget allows that at once, and otherwise the smallest.
func (in *input) take(from *share) {
	size := max(in.usual, smallBuffer)
	if size > smallBuffer {
		if claim := (frameClaim{size: size, from: from}); claim.tryAcquire() {
			in.charge(claim)
		} else {
			size = smallBuffer
		}
	}
	in.buf = takeBuffer(size)
	in.have = copy(in.buf.b, in.head[:in.headSize])
	in.limit = len(in.buf.b)
}

// setLimit has a large frame read to its end and no further, so that the next one need not be moved. Small frames are
// read together.
func (in *input) setLimit(frameSize int) {
	in.limit = len(in.buf.b)
	if frameSize > largeBuffer {
		in.limit = min(in.limit, frameSize)
		in.usual = smallBuffer // the start of the next frame has to be moved too, so keep it short
	} else if frameSize > in.limit/2 {
		in.limit = min(in.limit, frameSize+peekSize) // a second frame of this size would not fit
	}
}

// keepSmall keeps the start of a large frame in the smallest buffer.
func (in *input) keepSmall(rest []byte) {
	if len(in.buf.b) == smallBuffer {
		in.have = copy(in.buf.b, rest)
		return
	}
	small := takeBuffer(smallBuffer)
	n := copy(small.b, rest)
	in.drop()
	in.buf, in.have = small, n
}

// move puts the start of a frame into a buffer of at least n bytes.
func (in *input) move(rest []byte, n int) {
	larger := takeBuffer(n)
	in.have = copy(larger.b, rest)
	in.buf.put()
	in.buf = larger
}

// drop returns the buffer to its pool, and its bytes to the budget.
func (in *input) drop() {
	if in.buf != nil {
		in.uncharge()
		in.buf.put()
		in.buf, in.have = nil, 0
	}
}

// charge records what was taken from the budget.
func (in *input) charge(f frameClaim) {
	in.charged = f
	in.hold.untrusted.Store(f.untrusted)
	in.hold.bytes.Store(int64(f.size))
}

func (in *input) uncharge() {
	if f := in.charged; f.size > 0 {
		in.charge(frameClaim{})
		f.release()
	}
}

// minSocketBuffer is the least that a socket holds if its client has been sending while the reader waited.
const minSocketBuffer = 32 << 10

// pace sets from when on the client is late with the rest of its frame. After a long wait for memory it has had time to
// fill its socket, so it is late almost at once if those bytes are missing.
func (in *input) pace(now time.Time, within time.Duration) {
	if in.hadAtGrant > 0 && in.have < in.hadAtGrant+minSocketBuffer {
		in.hold.lateFrom(now.Add(mem.RecheckInterval / 2))
		return
	}
	in.hadAtGrant = 0
	in.hold.pace(now, in.frameStart, in.have, in.frameSize, within)
}

const (
	growth        = 4  // the factor by which the usual buffer grows and shrinks
	readsToShrink = 16 // reads in a row that would have fitted into the smaller buffer
)

// adapt adjusts the usual buffer size after a read of n bytes.
func (in *input) adapt(n int) {
	usual := max(in.usual, smallBuffer)
	switch {
	case in.buf != nil && in.have == in.limit:
		in.usual, in.smallReads = min(usual*growth, largeBuffer), 0
	case n >= usual/growth:
		in.smallReads = 0
	default:
		if in.smallReads++; in.smallReads == readsToShrink {
			in.usual, in.smallReads = max(usual/growth, smallBuffer), 0
		}
	}
}
