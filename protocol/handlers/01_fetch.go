package handlers

// Fetch (key 1), versions 0 to 18: sends consumers the batches of partitions, as they are stored.
//
//	v0  messages of format 0, converted from the batches (01_fetch_messages.go)
//	v1  throttle time
//	v2  messages of format 1, with timestamps (KIP-32)
//	v3  max_bytes; the first message may exceed the limits (KIP-74)
//	v4  record batches, isolation level, last stable offset, aborted transactions (KIP-98)
//	v5  log start offset (KIP-107)
//	v6  KAFKA_STORAGE_ERROR is known to the client (KIP-112); before that NOT_LEADER_OR_FOLLOWER
//	v7  fetch sessions (KIP-227), an error for the whole response
//	v8  throttling after the response (KIP-219)
//	v9  current leader epoch: FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH (KIP-320)
//	v10 zstd (KIP-110)
//	v11 rack; reading from followers, and the preferred read replica (KIP-392)
//	v12 flexible (KIP-482); last fetched epoch, diverging epoch (KIP-595)
//	v13 topics by id (KIP-516)
//	v14 OFFSET_MOVED_TO_TIERED_STORAGE (KIP-405)
//	v15 the replica's state in a tag (KIP-903)
//	v16 the current leader and its address beside NOT_LEADER_OR_FOLLOWER and FENCED_LEADER_EPOCH (KIP-951)
//	v17 a follower's directory id (KIP-853)
//	v18 a follower's high watermark (KIP-1166)
//
// A fetch reads all its partitions in one pass (01_fetch_read.go). chooseStep then decides whether to respond
// (01_fetch_response.go) or to wait. A waiting fetch pins no file, so it reads everything again when it wakes.
//
// A fetch returns when the first of these holds:
//   - min_bytes are available, or max_wait_ms has passed.
//   - Waiting would not help: no partition is readable, the response cannot grow, or it has a diverging epoch, a closer
//     replica or an error to report. An unknown or unauthorized partition is no such error (fetchPass.urgent).
//
// These waits can outlast max_wait_ms:
//   - A cold read, of records that the page cache lacks, or a check with another node (awaitIO).
//   - The connection's earlier fetch in the same session (awaitSession).
//   - A load from the object store (01_fetch_sources.go).
//
// The response holds at most max_bytes (and fetch.max.bytes) in all and partition_max_bytes of each partition, but
// always one batch if there is any. It ends at the high watermark. With read_committed it ends at the last stable
// offset, and lists the aborted transactions whose records the client must drop.
//
// Followers do not use Fetch (see 10005_replicate.go), so a replica id of 0 or more gets TOPIC_AUTHORIZATION_FAILED,
// as a client does from Kafka. A node may send its own id, and then reads what a consumer reads. Only nodes can fetch
// the metadata log (metadata_log.go).
//
// A client with a quota (consumer_byte_rate) gets at most ten seconds' worth at once, and empty responses while it is
// over the quota. Both carry the throttle time, for which the connection is not read.
//
// Differs from Apache Kafka:
//   - The response that takes a client over its quota is sent. Kafka withholds it.
//   - max_wait_ms counts as five minutes at most, and a node that is short of memory does not let a fetch wait.
//   - A response holds only whole batches. Kafka cuts the last one at the limit, and clients drop the piece.
//   - An unknown isolation level is INVALID_REQUEST instead of UNKNOWN_SERVER_ERROR.
//   - A consumer that is ahead of the log gets OFFSET_OUT_OF_RANGE only from a confirmed leader, or from a follower if
//     it names the current leader epoch. Otherwise it gets NOT_LEADER_OR_FOLLOWER (confirm_leader.go).
//   - Only the principal that opened a fetch session can use or close it.
//   - Batches that compaction has emptied are omitted, except the last visible one (see log.Log.Fetch). So are the
//     dead letters that were sent back (*redriven*) for only one share group (*queue*); see log.ReadResult.SkipOmitted.
//   - A *checked fetch* has ottla's own protocol.FetchCheckedTag, for readers that must tell a gap from corruption. It
//     gets both kinds of batch, and leader epochs and transaction indexes are checked too.
//   - A response ends before a corrupt batch, and a fetch of that batch gets KAFKA_STORAGE_ERROR.

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol/server"
	"ottla/protocol/session"
	"ottla/protocol/wire"
)

// The first versions of Fetch whose clients know KAFKA_STORAGE_ERROR, can be sent to a follower, and are told the
// current leader.
const (
	fetchStorageErrorSince = 6
	racksSince             = 11
	leadersSince           = 16
)

const (
	// maxWait is the longest poll. While a connection's response queue is full, its client's close can go unnoticed.
	maxWait = 5 * time.Minute
	// fetchCost is about the memory that one partition of a fetch takes, in bytes.
	fetchCost = 512
	// waitForFree is how many partitions a fetch may wait for before its memory is counted.
	waitForFree = 16
	// keepPostponed is how many bytes of a postponed request a pooled call keeps room for.
	keepPostponed = 4 << 10
)

var errNoPartitions = errors.New("fetch request sent to a controller-only node: clients must connect to a broker")

// fetchStep is what a fetch does next. While the call is parked, it is what the call waits for.
type fetchStep uint8

const (
	respond fetchStep = iota
	// awaitRecords lasts until min_bytes are available, a partition fails or begins a new segment, a load from the object
	// store ends, or the deadline passes.
	awaitRecords
	awaitIO      // until fetchPass.io is done; as in Kafka, max_wait_ms does not limit that
	awaitSession // until the connection's earlier fetch in the same session is answered
)

// fetchPass is what one pass over the partitions has found.
type fetchPass struct {
	bytes int // of the response
	// available is the bytes that count towards min_bytes. As in Kafka's DelayedFetch, each partition counts what is
	// visible after its fetch offset, up to partition_max_bytes, even if the response has no room for it.
	available int64
	readable  bool // some partition exists here and may be read, so waiting can bring records
	// urgent says that waiting would only delay the response: it has an error, a diverging epoch or a closer replica to
	// report, or it cannot grow, as when it ends at the end of a segment. An unknown or unauthorized partition is not
	// urgent, as in Kafka, because clients keep asking for a deleted topic.
	urgent bool
	// io is closed when work that the response needs is done: a read of records that the page cache lacks, or a check
	// with another node. Waiting for it in Dispatch would block the connection's later requests.
	io []<-chan struct{}

	loading bool // the only records are being loaded from the object store
	overdue bool // a load is overdue (01_fetch_overdue.go)
}

// chooseStep decides whether a fetch responds or waits.
func chooseStep(found fetchPass, minBytes int, maxWaitMs int32) fetchStep {
	tooLittle := found.available < int64(minBytes) && maxWaitMs > 0
	waitHelps := found.readable && !found.urgent
	switch {
	case found.overdue:
		return awaitRecords
	case waitHelps && (tooLittle || found.loading):
		return awaitRecords
	case len(found.io) > 0:
		return awaitIO
	}
	return respond
}

// fetchCall is one Fetch request. It is pooled, so that a fetch does not allocate.
type fetchCall struct {
	h   *Handlers
	row *row
	c   *server.Call
	img *image.Image // of the current pass

	scanner            wire.FetchScanner
	session            session.Context
	resolver           imageResolver
	minBytes, maxBytes int
	rack               string // of the consumer; "" if it does not tell

	step      fetchStep
	postponed []byte // the request's body, for awaitSession
	waiter    purgatory.Waiter

	reads   []fetchRead // in the session's order
	found   fetchPass
	leaders []wire.NodeEndpoint // for the partitions that this broker does not lead
	idle    idlePass
	out     log.ReadResult // of the latest read; a local variable would escape through the Partition interface
	fetchSources

	countedAt time.Time // see countFetched
}

func (h *Handlers) fetch(row *row, c *server.Call) {
	f := take[fetchCall](&fetchCalls, c)
	f.h, f.row, f.c = h, row, c
	switch f.dispatch(); f.step {
	case respond:
		f.end()
	case awaitRecords:
		c.Park(f)
		f.awaitRecords()
	case awaitIO:
		c.Park(f)
		f.awaitIO()
	case awaitSession:
		f.postponed = append(f.postponed[:0], c.Body...)
		c.Park(f)
		c.Wake() // Finish runs after that of all earlier calls
	}
}

// dispatch answers the call or closes its connection, or else sets f.step to what it must wait for.
func (f *fetchCall) dispatch() {
	c := f.c
	if err := f.parse(); err != nil {
		c.Close(err)
		return
	}
	c.Reply.SetFlexible(wire.FlexibleResponse(c.Key, c.Version))
	if at, ok := f.wantsMetadata(); ok {
		f.fetchMetadata(at)
		return
	}
	if f.h.Partitions == nil {
		c.Close(errNoPartitions)
		return
	}
	if err := f.check(); err != nil {
		f.refuse(err)
		c.Done()
		return
	}
	err := f.enterSession()
	switch {
	case errors.Is(err, session.ErrInUse) && c.Hold(len(c.Body)):
		f.step = awaitSession
	case err != nil:
		f.refuseSession(err)
		c.Done()
	default:
		f.firstPass()
		if f.step = f.nextStep(); f.step != respond && f.reserveMemoryToWait() {
			return
		}
		if f.step = respond; len(f.found.io) > 0 {
			f.repeatFirstPass() // the first has checked neither the records on disk nor their aborted transactions
		}
		f.respond()
		c.Done()
	}
}

func (f *fetchCall) parse() error {
	if err := f.scanner.Reset(f.c.Version, f.c.Body); err != nil {
		return err
	}
	if n := f.scanner.AllPartitions; n > keepPartitions && !f.c.Hold(n*fetchCost) {
		return fmt.Errorf("not enough memory for a fetch of %d partitions: raise ottla.memory.budget.bytes", n)
	}
	return nil
}

// check returns the error that fails all partitions of the request.
func (f *fetchCall) check() error {
	if !mayUseReplicaID(f.c, f.scanner.ReplicaID) {
		f.h.auditNodesOnly(f.c)
		return kerr.TopicAuthorizationFailed
	}
	return checkIsolation(f.scanner.Isolation)
}

// enterSession applies the request to its fetch session, which then lists the partitions to read, and sets the limits.
func (f *fetchCall) enterSession() error {
	f.img = f.h.Controller.Image()
	f.resolver.img = f.img
	user := f.c.Conn.Principal().WithoutGroups()
	err := f.h.Sessions.Begin(user, &f.session, &f.scanner, &f.resolver, f.c.Received)
	f.resolver.img = nil
	if err != nil {
		return err
	}
	f.rack = string(f.scanner.RackID) // the frame does not outlast a wait
	f.maxBytes = max(0, min(int(f.scanner.MaxBytes), f.h.limitsOf(f.img).fetchMaxBytes))
	f.maxBytes = f.h.mostBytes(f.c, f.img, f.maxBytes)
	f.limitForTeams()
	f.minBytes = min(int(f.scanner.MinBytes), f.maxBytes)
	f.idle.image = int64(f.img.Offset())
	return nil
}

// nextStep is chooseStep for the latest pass.
func (f *fetchCall) nextStep() fetchStep {
	f.found.loading, f.found.overdue = f.awaitsLoads(), f.awaitsOverdue()
	return chooseStep(f.found, f.minBytes, f.scanner.MaxWaitMs)
}

func (f *fetchCall) reserveMemoryToWait() bool {
	n := len(f.reads)
	return n <= waitForFree || f.c.Hold(n*fetchCost)
}

// waitLimits returns until when the fetch may wait, and for how many more bytes.
func (f *fetchCall) waitLimits() (deadline time.Time, need int64) {
	deadline = f.c.Received.Add(min(time.Duration(f.scanner.MaxWaitMs)*time.Millisecond, maxWait))
	return f.adjustWait(deadline, int64(f.minBytes)-f.found.available)
}

// awaitRecords has the purgatory wake the parked call once enough bytes have become visible. It counts from before each
// read, so that no append in between is missed.
func (f *fetchCall) awaitRecords() {
	f.releaseRanges()
	deadline, need := f.waitLimits()
	f.img = nil
	f.h.Purgatory.Start(&f.waiter, f.c, deadline)
	for i := range f.reads {
		if r := &f.reads[i]; r.stalled {
			f.waiter.BytesSince(r.waiters, r.seen, 0) // appends do not help, but a lost leadership ends the wait
		} else if r.waiters != nil {
			// The first batch may exceed partition_max_bytes, so one byte counts even if that is 0.
			f.waiter.BytesSince(r.waiters, r.seen, max(1, int64(r.asked.MaxBytes))-r.counted)
		}
	}
	f.followSources(deadline)
	f.waiter.Arm(need)
}

// awaitIO wakes the parked call once all of f.found.io is done.
func (f *fetchCall) awaitIO() {
	f.releaseRanges()
	f.img = nil
	c, io := f.c, f.found.io // f is reused as soon as the connection ends
	go func() {
		for _, done := range io {
			<-done
		}
		c.Wake()
	}()
}

// Finish reads again and responds, whatever has woken the call. Only the object store can make it wait again.
func (f *fetchCall) Finish(c *server.Call) {
	reason, bytesBefore := f.waiter.Finish(), f.found.bytes
	switch {
	case f.step == awaitSession:
		if c.Alive() {
			f.respondPostponed()
		}
	case !c.Alive():
		f.session.End()
	default:
		f.img = f.h.Controller.Image()
		f.read(false)
		if reason != purgatory.Failed && f.awaitsSourcesAgain(bytesBefore) {
			c.Reply.Reset()
			c.Reply.SetFlexible(wire.FlexibleResponse(c.Key, c.Version))
			c.ParkAgain()
			f.awaitRecords()
			return
		}
		f.respond()
	}
	f.end()
}

// respondPostponed answers a fetch that has waited for its session. It does not wait for records as well, because every
// client accepts a response with fewer than min_bytes.
func (f *fetchCall) respondPostponed() {
	err := f.scanner.Reset(f.c.Version, f.postponed)
	if err == nil {
		err = f.enterSession()
	}
	if err != nil {
		f.refuseSession(err)
		return
	}
	f.firstPass()
	f.respond()
}

// end drops what a pooled call must not keep alive, and returns f to the pool.
func (f *fetchCall) end() {
	c := f.c
	f.endSources()
	clear(f.reads)
	if cap(f.reads) > keepPartitions {
		f.reads, f.waiter = nil, purgatory.Waiter{}
	}
	if cap(f.postponed) > keepPostponed {
		f.postponed = nil
	}
	f.c, f.img, f.scanner, f.rack, f.step, f.found = nil, nil, wire.FetchScanner{}, "", respond, fetchPass{}
	giveBack(&fetchCalls, c)
}
