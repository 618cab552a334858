package batch

import (
	"errors"
	"math"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
)

// smallWhole is the inflated bytes that anybody may have at any time. Batches are tried with that, which takes a millisecond at most; those that are larger (isLarge) once more, slowly.
const smallWhole = 1 << 20

// isLarge tells whether records were refused for smallWhole though more is allowed.
func isLarge(err error, allowed int) bool {
	return allowed > smallWhole && errors.Is(err, kerr.MessageTooLarge)
}

// Hundreds of connections may bring bombs at the same moment. Who inflates waits for nobody but the processor, so it costs nothing to have others wait for memory meanwhile.
var (
	// turns lets one batch at a time be inflated in one piece.
	turns = make(chan struct{}, 1)
	// streams lets as many batches as there are processors have a window, or a block, beyond smallWhole.
	streams = make(chan struct{}, runtime.GOMAXPROCS(0))
)

// streamBytes is about the most that a place in streams holds: a codec's window, and a record for a Checker.
const streamBytes = 2*zstdNarrow + maxChecked

// largestWhole returns the most bytes that this process decompresses in one piece, whatever a caller allows. The odd
// byte lets errTooLarge tell it from the callers' own limits, which more memory would not raise.
func largestWhole() int { return int(max(mem.Share(8, math.MaxInt), measureAbove)) | 1 }

// bytesBehind returns about the most memory that one caller holds behind a gate.
func bytesBehind(gate chan struct{}) int64 {
	if gate == streams {
		return streamBytes
	}
	return mem.Share(8, maxZstdWindow)
}

// gateOf is what compressed records beyond smallWhole wait for.
func gateOf(c Codec, records []byte) chan struct{} {
	if inOnePiece(c, records) {
		return turns
	}
	return streams
}

// slowly does what may take a processor for a second, when there is a place.
func slowly(gate chan struct{}, do func()) {
	gate <- struct{}{}
	defer func() { <-gate }()
	memory, bytes := mem.Decompression(), bytesBehind(gate)
	memory.AcquireUnless(bytes, nil, nil)
	defer memory.Release(bytes)
	if patient == nil {
		do()
		return
	}
	room.widen()
	done := make(chan struct{})
	patient <- func() { defer close(done); do() }
	<-done
}

// patient takes work to the threads of GiveWay.
var patient chan func()

// GiveWay has threads of low priority decompress large batches from now on. A server calls it at
// start: otherwise a few clients with decompression bombs delay all others by some milliseconds,
// because the kernel may let a busy thread run until its next tick. The threads last as long as the
// process, as only root could raise their priority again. If the kernel refuses to lower it, the
// error says so and the threads work all the same. GiveWay does nothing outside Linux.
func GiveWay() error { return startPatientThreads() }

func patientThreads() int { return cap(turns) + cap(streams) }

// room is Go's scheduler's, which lets as many threads run Go code as there are processors. A patient one counts, even while the kernel prefers others to it: with one or two of two gone, whoever the network wakes waits for up to
// 10 ms. So there is room for all of them besides, from the first large batch until keepFor after the last: else nobody needs it, and idle room has more threads woken.
var room schedulerRoom

type schedulerRoom struct {
	sync.Mutex
	usual int         // GOMAXPROCS without them
	until *time.Timer // nil if it is that
}

func (r *schedulerRoom) widen() {
	r.Lock()
	defer r.Unlock()
	if r.until != nil {
		r.until.Reset(keepFor)
		return
	}
	r.usual = runtime.GOMAXPROCS(0)
	runtime.GOMAXPROCS(r.usual + patientThreads())
	r.until = time.AfterFunc(keepFor, r.narrow)
}

func (r *schedulerRoom) narrow() {
	r.Lock()
	defer r.Unlock()
	r.until = nil
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.SetDefaultGOMAXPROCS() // follows the limits of a container again
		return
	}
	runtime.GOMAXPROCS(r.usual)
}

// keepFor is how long what large batches need outlasts the last of them.
const keepFor = time.Minute

// lastWhole has the buffer of the last turn, for keepFor: bombs in a row, or every few seconds, would else have the garbage collector run again and again.
var lastWhole atomic.Pointer[*[]byte]

// takeWhole returns an empty buffer for a large batch.
func takeWhole() *[]byte {
	if last := lastWhole.Swap(nil); last != nil {
		return *last
	}
	return new([]byte)
}

// putWhole gives it back, before the turn ends.
func putWhole(b *[]byte) {
	*b = (*b)[:0]
	lastWhole.Store(&b)
	kept := weak.Make(&b) // the timer must not hold a buffer that another one has replaced
	time.AfterFunc(keepFor, func() { lastWhole.CompareAndSwap(kept.Value(), nil) })
}
