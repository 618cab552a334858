package server

// This file handles a shortage of memory for requests or responses. Whoever needs some queues for it. After gracePeriod,
// the server closes connections that hold memory and wait only for their own client: for the rest of a frame, or for a
// response to be read. Otherwise a few bytes could block everyone for as long as a large frame may take.

import (
	"cmp"
	"errors"
	"math"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/base/mem"
)

// gracePeriod is how long a connection waits for memory before others lose theirs. A client may always be this late.
const gracePeriod = mem.Patience

// largeFrame is the size above which frames have their own queue, for three quarters of the memory. Small frames thus
// never wait behind large ones that a client does not send.
const largeFrame = 1 << 20

// share is the memory of one kind of connection: clients, or the cluster's nodes.
type share struct {
	frames *mem.Semaphore
	// The queues before frames, divided at largeFrame. Each draws from the process's budget by itself, so that one
	// large frame does not block the small ones during a shortage.
	small, large   *mem.Semaphore
	untrusted      *mem.Semaphore // the first queue (see frameClaim); nil for nodes
	smallUntrusted *mem.Semaphore // takes the place of small for untrusted frames
	replies        *mem.Semaphore // also what calls keep while they are parked
	buildTokens    chan struct{}  // see Call.AwaitRoom
}

// newShare returns the value for *at, with so many bytes for frames and half as much again for replies. Parked calls
// hold the latter for long, so the process's budget never lowers it.
func newShare(s *Server, at *share, bytes int64) share {
	reclaimFrames := func(need int64) { s.reclaim(at, frameHold, anyHold, need) }
	reclaimReplies := func(int64) { s.reclaim(at, replyHold, anyHold, math.MaxInt64) } // their waiters ask for 0 bytes
	forPeers := at == &s.peers
	return share{
		frames:      &mem.Semaphore{Max: bytes, Fixed: true, Reclaim: reclaimFrames},
		small:       &mem.Semaphore{Max: bytes, Fixed: forPeers, Reclaim: reclaimFrames},
		large:       &mem.Semaphore{Max: bytes / 4 * 3, Fixed: forPeers, Reclaim: reclaimFrames},
		replies:     &mem.Semaphore{Max: bytes / 2, Fixed: true, Reclaim: reclaimReplies},
		buildTokens: make(chan struct{}, runtime.GOMAXPROCS(0)),
	}
}

// share returns where the connection's memory comes from at the moment.
func (c *Conn) share() *share {
	if c.isNode() {
		return &c.server.peers
	}
	return &c.server.clients
}

// frameClaim is the memory for one frame. A frame is untrusted if it has more than growth times the size of the largest
// that its connection has sent completely. Untrusted frames have their own queue, for half of the memory, so a client
// that sends what it announces never waits behind one that does not.
type frameClaim struct {
	size      int
	from      *share
	untrusted bool
}

// bufferSize returns the buffer's size for a frame of which so many bytes have arrived. An untrusted frame reserves its
// full size but gets a buffer that grows, so nothing is allocated for bytes that never come, and growing never waits.
func (f frameClaim) bufferSize(arrived int) int {
	if f.untrusted {
		return min(f.size, growth*arrived)
	}
	return f.size
}

// queues returns the queues that a claim passes, in order, with nil for one that it skips. The fixed order rules out
// a deadlock.
func (f frameClaim) queues() [3]*mem.Semaphore {
	q := [3]*mem.Semaphore{2: f.from.frames}
	if f.untrusted {
		q[0] = f.from.untrusted
	}
	if f.size > largeFrame {
		q[1] = f.from.large
	} else if f.untrusted {
		q[1] = f.from.smallUntrusted
	} else {
		q[1] = f.from.small
	}
	return q
}

// acquire waits for the memory, and fails if either channel is closed first. The caller must hold no other memory.
func (f frameClaim) acquire(connClosed, serverStopped <-chan struct{}) bool {
	return f.take(func(b *mem.Semaphore) bool { return b.AcquireUnless(int64(f.size), connClosed, serverStopped) })
}

// tryAcquire is acquire without waiting.
func (f frameClaim) tryAcquire() bool {
	return f.take(func(b *mem.Semaphore) bool { return b.TryAcquire(int64(f.size)) })
}

// take takes from all queues, or from none.
func (f frameClaim) take(take func(*mem.Semaphore) bool) bool {
	q := f.queues()
	for i, b := range q {
		if b == nil || take(b) {
			continue
		}
		releaseAll(q[:i], f.size)
		return false
	}
	return true
}

func (f frameClaim) release() {
	q := f.queues()
	releaseAll(q[:], f.size)
}

func releaseAll(queues []*mem.Semaphore, n int) {
	for _, b := range queues {
		if b != nil {
			b.Release(int64(n))
		}
	}
}

var errMemoryWanted = errors.New("client was too slow to send its request or read its response while other " +
	"connections waited for memory (ottla.memory.budget.bytes)")

// memoryHold tells Server.reclaim how much of a budget a connection holds, and whether its client is to blame.
type memoryHold struct {
	bytes     atomic.Int64
	due       atomic.Int64 // from when on the client is late, in Unix nanoseconds; 0: nothing waits for the client
	untrusted atomic.Bool  // the bytes are an untrusted frame's
}

// pace sets when the client is late with a transfer of which done bytes are through. Something must move in each
// gracePeriod, and at a rate that completes the transfer within the given time.
func (h *memoryHold) pace(now, begun time.Time, done, total int, within time.Duration) {
	part := float64(done) / float64(max(total, 1))
	h.lateFrom(now.Add(min(gracePeriod, begun.Sub(now)+gracePeriod+time.Duration(part*float64(within)))))
}

func (h *memoryHold) lateFrom(due time.Time) { h.due.Store(due.UnixNano()) }
func (h *memoryHold) onTime()                { h.due.Store(0) }

func (h *memoryHold) late(now time.Time) bool {
	due := h.due.Load()
	return due != 0 && due < now.UnixNano() && h.bytes.Load() > 0
}

func frameHold(c *Conn) *memoryHold { return &c.reader.in.hold }
func replyHold(c *Conn) *memoryHold { return &c.responses.out.hold }

func anyHold(*memoryHold) bool         { return true }
func untrustedHold(h *memoryHold) bool { return h.untrusted.Load() }

// reclaim closes the late connections of a share, largest first, until that frees the needed bytes. It spares those
// whose memory would not be useful to the waiters.
func (s *Server) reclaim(from *share, of func(*Conn) *memoryHold, useful func(*memoryHold) bool, need int64) {
	now := time.Now()
	late := slices.DeleteFunc(s.openConns(), func(c *Conn) bool {
		return c.share() != from || !of(c).late(now) || !useful(of(c))
	})
	slices.SortFunc(late, func(a, b *Conn) int { return cmp.Compare(of(b).bytes.Load(), of(a).bytes.Load()) })
	for _, c := range late {
		if need <= 0 {
			return
		}
		need -= of(c).bytes.Load()
		c.Abort(errMemoryWanted)
	}
}
