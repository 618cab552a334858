package handlers

// Fetch (key 1), versions 4 to 18: reads batches from the partitions that this broker leads, as they lie on disk.
//
//	v0  to v3 are refused (unsupported.go)
//	v4  isolation level, last stable offset, aborted transactions (KIP-98)
//	v5  log start offset (KIP-107)
//	v6  KAFKA_STORAGE_ERROR is known to the client (KIP-112); before that NOT_LEADER_OR_FOLLOWER
//	v7  fetch sessions (KIP-227), an error for the whole answer
//	v8  throttling after the response (KIP-219)
//	v9  current leader epoch: FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH (KIP-320)
//	v10 zstd (KIP-110)
//	v11 rack; preferred read replica (KIP-392): one in sync in the consumer's rack, if replica.selector.class says so; followers serve what they know to be committed
//	v12 flexible (KIP-482); last fetched epoch, diverging epoch (KIP-595)
//	v13 topics by id (KIP-516)
//	v14 OFFSET_MOVED_TO_TIERED_STORAGE (KIP-405)
//	v15 the replica's state in a tag (KIP-903)
//	v16 the current leader and its address beside NOT_LEADER_OR_FOLLOWER and FENCED_LEADER_EPOCH (KIP-951)
//	v17 a follower's directory id (KIP-853)
//	v18 a follower's high watermark (KIP-1166)
//
// The response holds at most max_bytes (and fetch.max.bytes) in all and partition_max_bytes of each
// partition, but always one batch if there is any to read. The fetch waits up to max_wait_ms while
// fewer than min_bytes are available, by the rules of Kafka's DelayedFetch: each partition counts what
// is visible behind its fetch offset, up to partition_max_bytes, whether or not it fits the response;
// an error, or a partition that reads from a closed segment, ends the wait. A fetch also waits while
// records that the page cache lacks are read from the disk. Everything is read again
// after the wait, so that a waiting fetch pins no file. As in Kafka, an unknown or unauthorized
// partition does not end the wait for the others: clients keep asking for a deleted topic.
// With read_committed it ends at the last stable offset, and lists the aborted transactions that have records in what is read: the client drops those.
//
// Records from other sources than the leader's log can make a fetch wait longer (01_fetch_sources.go).
//
// A node of the cluster also gets the log of the metadata (see metadata_log.go); to everybody else there is no such topic, as on Apache Kafka's brokers.
//
// Who has a quota (consumer_byte_rate) gets no more at once than what it has for ten seconds. Beyond it answers are empty. Both tell how long to wait, and the connection is not read until then.
//
// Brokers follow by a call of their own (10005_replicate.go). A replica id from 0 on is TOPIC_AUTHORIZATION_FAILED for every partition, which is what Kafka answers to a client that is no broker of its cluster;
// the node itself may use its own, and reads what a consumer reads.
// Differs from Apache Kafka: the answer by which a client goes beyond its quota is sent, where Kafka sends none that would. max_wait_ms beyond five minutes counts as five minutes, and a node that is short of memory does not let a fetch wait. Answers hold whole batches only, where Kafka cuts the last one off at the limit and clients drop the piece. An unknown isolation level is INVALID_REQUEST instead
// of UNKNOWN_SERVER_ERROR.
// A consumer that is ahead of the log gets OFFSET_OUT_OF_RANGE only from a confirmed leader, or from a follower if it
// names the current leader epoch. Otherwise it gets NOT_LEADER_OR_FOLLOWER (confirm_leader.go).
// Only the principal that opened a fetch session can use or close it.
// Batches that compaction has emptied are omitted, except the last visible one (see log.Log.Fetch).
// So are the batches that a redrive has sent to one queue (see log.ReadResult.SkipOmitted).
// With protocol.FetchCheckedTag both are sent, and leader epochs and transaction indexes are checked too.
// A response ends before a corrupt batch, and a fetch of that batch gets KAFKA_STORAGE_ERROR.

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/ingest"
	"ottla/log"
	"ottla/log/purgatory"
	"ottla/log/segment"
	"ottla/protocol"
	"ottla/protocol/server"
	"ottla/protocol/session"
	"ottla/protocol/wire"
)

// leadersSince is the first Fetch version whose answers tell the current leader.
const leadersSince = 16

// fetchStorageErrorSince is the first Fetch version whose clients know KAFKA_STORAGE_ERROR.
const fetchStorageErrorSince = 6

// errNoPartitions ends connections that ask a controller alone for anything but the metadata's log.
var errNoPartitions = errors.New("fetch request sent to a controller-only node: clients must connect to a broker")

// fetchCall is one Fetch request, read once, and again after each wait.
type fetchCall struct {
	countedAt time.Time // see countFetched

	h   *Handlers
	row *row
	c   *server.Call
	img *image.Image

	scanner   wire.FetchScanner
	session   session.Context
	resolver  imageResolver
	minBytes  int
	rack      string // of the consumer; "" if it does not tell
	short     bool   // the call waits for more
	postponed []byte // the body of a request whose session was in use; empty if not
	maxBytes  int

	reads     []fetchRead
	idle      idlePass
	out       log.ReadResult // here because a Partition is an interface: a local one would be allocated
	bytes     int            // of all reads
	available int64          // bytes that count towards minBytes
	found     bool           // there is a partition to wait for
	urgent    bool           // the response cannot wait: it reports more than records, or cannot grow
	leaders   []wire.NodeEndpoint
	waiter    purgatory.Waiter
	// prefetches are closed when the records that the page cache lacks have been read from the disk.
	prefetches []<-chan struct{}

	fetchSources
}

// fetchRead is what was found for one partition.
type fetchRead struct {
	asked     *session.Partition
	part      Partition       // nil with an error of before the read
	waiters   *purgatory.List // of part, for the isolation level
	seen      purgatory.Mark  // of waiters, before the read
	counted   int64           // bytes that count towards minBytes
	result    wire.FetchResult
	from      log.Range
	omitted   []segment.Span // of from
	inline    []byte         // the records, if from has no source any more
	changes   uint32         // of waiters, before the read
	atEnd     bool           // the fetcher has every record of the log, and waiters hears of the next one
	unchanged bool           // the partition was not read, and only waiters and seen are set
	included  bool
	staysHere bool // the client must not be sent to a closer replica
	stalled   bool // the read is pending, or its source has failed
	readSource
}

func (h *Handlers) fetch(row *row, c *server.Call) {
	f := take[fetchCall](&fetchCalls, c)
	f.h, f.row, f.c = h, row, c
	err := f.scanner.Reset(c.Version, c.Body)
	if err == nil && f.scanner.AllPartitions > keepPartitions && !c.Hold(f.scanner.AllPartitions*fetchCost) {
		err = fmt.Errorf("not enough memory for a fetch of %d partitions: raise ottla.memory.budget.bytes",
			f.scanner.AllPartitions)
	}
	if err != nil {
		c.Close(err)
		f.end()
		return
	}
	c.Reply.SetFlexible(wire.FlexibleResponse(c.Key, c.Version))
	if at, ok := f.wantsMetadata(); ok {
		f.fetchMetadata(at)
		f.end()
		return
	}
	if h.Partitions == nil {
		c.Close(errNoPartitions)
		f.end()
		return
	}
	switch err := f.begin(); {
	case errors.Is(err, session.ErrInUse) && c.Hold(len(c.Body)):
		f.postpone()
	case err != nil:
		f.refuseSession(err)
		c.Done()
		f.end()
	case f.short:
		c.Park(f)
		f.wait()
	case len(f.prefetches) > 0:
		f.awaitDisk()
	default:
		c.Done()
		f.end()
	}
}

// postpone keeps the request until it is its connection's oldest: the one that uses its session now has been answered then, if it came on the same connection.
func (f *fetchCall) postpone() {
	f.postponed = append(f.postponed[:0], f.c.Body...)
	f.c.Park(f)
	f.c.Wake()
}

// resume begins a postponed request. It waits no more: an answer that holds less than asked for is one that every client can take.
func (f *fetchCall) resume() {
	err := f.scanner.Reset(f.c.Version, f.postponed)
	if err == nil {
		f.scanner.MaxWaitMs = 0
		err = f.begin()
	}
	if err != nil {
		f.refuseSession(err)
	}
}

// begin checks the request, enters its session and reads; an error is the session's. It leaves an answer, unless the read is short: less than asked for was found, and nothing that must be told at once.
func (f *fetchCall) begin() error {
	f.img = f.h.Controller.Image()
	if err := f.check(); err != nil {
		f.refuse(err)
		return nil
	}
	f.rack = string(f.scanner.RackID) // the frame does not last as long as the wait
	f.resolver.img = f.img
	err := f.h.Sessions.BeginAs(f.c.Conn.Principal(), &f.session, &f.scanner, &f.resolver, f.c.Received)
	f.resolver.img = nil
	if err != nil {
		return err
	}
	f.maxBytes = max(0, min(int(f.scanner.MaxBytes), f.h.limitsOf(f.img).fetchMaxBytes))
	f.maxBytes = f.h.mostBytes(f.c, f.img, f.maxBytes)
	f.minBytes = min(int(f.scanner.MinBytes), f.maxBytes)
	f.idle.image = int64(f.img.Offset())
	f.firstPass()
	f.short = f.wantsMore() && f.holdReads()
	if f.short || (len(f.prefetches) > 0 && f.holdReads()) {
		return nil
	}
	if len(f.prefetches) > 0 {
		// The call cannot wait, and neither the records on disk nor their aborted transactions have been checked.
		f.repeatFirstPass()
	}
	f.prefetches = nil
	f.answer()
	return nil
}

// wantsMore reports whether the latest pass over the partitions has found a reason to wait, and none not to.
func (f *fetchCall) wantsMore() bool {
	tooLittle := f.available < int64(f.minBytes) && f.scanner.MaxWaitMs > 0
	return (tooLittle && f.found && !f.urgent) || f.awaitsSources()
}

// fetchCost is about what one partition of a fetch takes in memory, in bytes: its read, its place in the session's request and in the purgatory.
const fetchCost = 512

// keepPostponed is how many bytes of a postponed request a pooled call keeps room for.
const keepPostponed = 4 << 10

// holdReads takes the memory that the reads keep while the call is parked. A node that has none to spare does not let a fetch wait.
func (f *fetchCall) holdReads() bool {
	n := len(f.reads)
	return n <= waitForFree || f.c.Hold(n*fetchCost)
}

// waitForFree is how many partitions a fetch may wait for without its memory being counted.
const waitForFree = 16

// maxWait is the longest poll: a parked call keeps its connection from being noticed as gone once its ring is full.
const maxWait = 5 * time.Minute

// check is what fails a request as a whole.
func (f *fetchCall) check() error {
	if !isReplica(f.c, f.scanner.ReplicaID) {
		f.h.auditNodesOnly(f.c)
		return kerr.TopicAuthorizationFailed
	}
	return checkIsolation(f.scanner.Isolation)
}

// refuse answers every partition of the request with one error. No session is opened or moved on.
func (f *fetchCall) refuse(err error) {
	w := wire.FetchWriter{Version: f.c.Version}
	code := protocol.ErrorCode(err)
	f.c.Reply.SetError(code)
	b := w.Begin(f.c.Reply.Buf(), 0, 0, wire.NoSessionID, f.scanner.Topics)
	var p wire.FetchPartition
	for name, id, ok := f.scanner.NextTopic(); ok; name, id, ok = f.scanner.NextTopic() {
		b = w.Topic(b, string(name), id, f.scanner.Partitions())
		for f.scanner.NextPartition(&p) {
			r := wire.FailedFetch(p.Partition, code)
			b = w.Partition(b, &r)
			b = w.EndPartition(b, &r)
		}
		b = w.EndTopic(b)
	}
	f.c.Reply.SetBuf(w.End(b, nil))
}

// refuseSession answers that the session is not what the client thinks: it starts over with a full request.
func (f *fetchCall) refuseSession(err error) {
	w := wire.FetchWriter{Version: f.c.Version}
	code := protocol.ErrorCode(err)
	f.c.Reply.SetError(code)
	f.c.Reply.SetBuf(w.End(w.Begin(f.c.Reply.Buf(), 0, code, wire.NoSessionID, 0), nil))
}

// imageResolver is the metadata as sessions see it.
type imageResolver struct{ img *image.Image }

func (r *imageResolver) Version() int64 { return int64(r.img.Offset()) }

func (r *imageResolver) TopicName(id protocol.TopicID) string {
	if t := r.img.TopicByID(id); t != nil {
		return t.Name
	}
	return ""
}

func (r *imageResolver) Topic(name []byte) (string, protocol.TopicID) {
	if t := r.img.TopicNamed(name); t != nil {
		return t.Name, t.ID
	}
	return "", protocol.TopicID{}
}

// read reads every partition in the session's order, each within what the ones before it have left of the answer's bytes.
// With prefetch the caller can wait for the disk.
func (f *fetchCall) read(prefetch bool) {
	f.reads, f.leaders = f.reads[:0], f.leaders[:0]
	f.bytes, f.available, f.found, f.urgent = 0, 0, false, false
	f.beginPass()
	f.beginIdlePass()
	name, allowed := "", false
	f.session.Each(func(p *session.Partition) {
		if p.Topic != name {
			name, allowed = p.Topic, p.Topic != "" && f.allowed(p.Topic)
		}
		f.reads = append(f.reads, fetchRead{asked: p})
		r := &f.reads[len(f.reads)-1]
		if allowed && f.idle.skip(r) {
			f.found = true
			return
		}
		p.Idle = session.Idle{}
		topic, err := f.resolve(p, allowed)
		if err == nil {
			r.part, err = f.findSource(r, topic)
		}
		if err == nil {
			f.found = true
			err = f.readOne(r, prefetch)
		}
		if err != nil {
			f.fail(r, topic, err)
		}
	})
}

func (f *fetchCall) allowed(topic string) bool {
	return f.h.allowed(f.row, f.c, protocol.OpRead, protocol.Resource{Type: protocol.ResourceTopic, Name: topic})
}

// resolve finds the topic for a caller who may, or may not, know that it exists. An id that never was a topic's is no secret.
func (f *fetchCall) resolve(p *session.Partition, allowed bool) (*image.Topic, error) {
	switch {
	case p.Topic != "" && !allowed:
		return nil, kerr.TopicAuthorizationFailed
	case p.Err == kerr.UnknownTopicOrPartition && !p.ID.IsZero() && f.img.WithTrash().TopicByID(p.ID) == nil:
		return nil, kerr.UnknownTopicID // it is gone for good, and franz-go would wait for it without a word
	case p.Err != nil:
		return nil, p.Err
	}
	return f.img.TopicByID(p.ID), nil
}

// find is the partition here that may be read: from version 11 on a follower's too (KIP-392).
func (f *fetchCall) find(topic *image.Topic, partition int32) (Partition, error) {
	if f.c.Version < racksSince || partition < 0 || topic == nil || int(partition) >= len(topic.Partitions) {
		return f.h.leader(topic, true, partition)
	}
	p, err := f.h.Partitions.Readable(topic.ID, partition)
	return p, ingest.DeletedMeanwhile(err)
}

// racksSince is the first Fetch version whose consumers can be sent to a follower.
const racksSince = 11

// readOne reads one partition. Its range, if any, is pinned until the reply has been sent or the range is released here.
func (f *fetchCall) readOne(r *fetchRead, prefetch bool) error {
	r.waiters = r.part.Waiters()
	if f.scanner.Isolation == readCommitted {
		r.waiters = r.part.StableWaiters()
	}
	r.seen, r.changes = r.waiters.Mark(), r.waiters.Changes()
	p := r.asked
	if f.rack != "" && !r.staysHere {
		if closest := r.part.Closest(f.rack, p.FetchOffset); closest != protocol.NoBroker &&
			!f.h.lacksListener(f.img, closest, f.c) {
			f.urgent = true
			f.answerEmpty(r, r.part.Offsets(), closest)
			return nil
		}
	}
	f.out = log.ReadResult{}
	o := log.ReadOptions{
		From: p.FetchOffset, MaxBytes: max(0, min(int(p.MaxBytes), f.maxBytes-f.bytes)), AtLeastOne: f.bytes == 0,
		Isolation: f.scanner.Isolation, CurrentEpoch: p.CurrentLeaderEpoch, LastFetchedEpoch: p.LastFetchedEpoch,
		OmitEmpty: true, Prefetch: prefetch, Checked: f.scanner.Checked,
	}
	if answered, err := f.readFromSource(r, o); answered || err != nil {
		return err
	}
	out := &f.out
	size := out.Size()
	r.from, r.omitted = out.Range, out.Omitted
	r.counted = max(int64(size), min(out.Available, int64(p.MaxBytes)))
	f.bytes += size
	f.available += r.counted
	f.urgent = f.urgent || out.Partial
	if out.Prefetched != nil {
		f.prefetches = append(f.prefetches, out.Prefetched)
	}
	r.result = wire.FetchResult{
		Partition: p.Index, HighWatermark: out.Offsets.HighWatermark, LastStable: out.Offsets.LastStable, LogStart: out.Offsets.LogStart,
		PreferredReadReplica: protocol.NoBroker, RecordsSize: size, Age: out.Arrival.Age(),
	}
	if f.scanner.Isolation == readCommitted {
		if r.result.Aborted = out.Aborted; len(out.Aborted) == 0 {
			r.result.Aborted = noAborted
		}
	}
	hasAll := p.FetchOffset == out.Offsets.LogEnd && p.FetchOffset == out.Offsets.LastStable
	r.atEnd = hasAll && !out.Diverging.Found && r.waiters == r.part.Waiters()
	if d := out.Diverging; d.Found {
		f.urgent = true
		r.result.DivergingEpoch = wire.EpochEnd{Epoch: d.Epoch, EndOffset: d.EndOffset, Told: true}
	}
	return nil
}

// answerEmpty gives a partition its offsets and no records. preferred is a replica that is closer to the
// consumer, or NoBroker.
func (f *fetchCall) answerEmpty(r *fetchRead, at log.Offsets, preferred protocol.BrokerID) {
	r.result = wire.FetchResult{
		Partition: r.asked.Index, HighWatermark: at.HighWatermark, LastStable: at.LastStable, LogStart: at.LogStart,
		PreferredReadReplica: preferred,
	}
	if f.scanner.Isolation == readCommitted {
		r.result.Aborted = noAborted
	}
}

var noAborted = []protocol.AbortedTransaction{}

func (f *fetchCall) fail(r *fetchRead, topic *image.Topic, err error) {
	code := codeForVersion(err, f.c.Version, fetchStorageErrorSince)
	f.c.Reply.SetError(code)
	r.result = wire.FailedFetch(r.asked.Index, code)
	switch code {
	case kerr.TopicAuthorizationFailed.Code, kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code:
		f.urgent = f.urgent || r.part != nil
	default:
		f.urgent = true
		r.result.Aborted = nil // as Kafka's: empty where the partition was not found, null where it could not be read
	}
	if topic != nil && f.c.Version >= leadersSince && (errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.FencedLeaderEpoch)) {
		r.result.CurrentLeader, f.leaders = f.h.currentLeader(f.leaders, topic.ID, r.asked.Index, f.c)
		if r.part != nil && r.result.CurrentLeader.ID == f.h.Broker && errors.Is(err, kerr.NotLeaderForPartition) {
			r.result.CurrentLeader = wire.CurrentLeader{} // an unconfirmed leader: the client needs new metadata
		}
	}
}

// waitLimits returns until when the fetch may wait, and for how many more bytes.
func (f *fetchCall) waitLimits() (deadline time.Time, need int64) {
	deadline = f.c.Received.Add(min(time.Duration(f.scanner.MaxWaitMs)*time.Millisecond, maxWait))
	return f.adjustWait(deadline, int64(f.minBytes)-f.available)
}

// wait wakes the parked call once enough bytes became visible, counted from before each read, so that none in between is missed.
func (f *fetchCall) wait() {
	f.release()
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
	f.waiter.Ready(need)
}

// awaitDisk parks the call until its records are in the page cache, so that the connection's next
// requests do not wait for the disk. As in Kafka, max_wait_ms does not limit that time.
func (f *fetchCall) awaitDisk() {
	f.release()
	f.img = nil
	c, prefetches := f.c, f.prefetches // f is reused as soon as the connection ends
	c.Park(f)
	go func() {
		for _, done := range prefetches {
			<-done
		}
		c.Wake()
	}()
}

// release lets the files go that were found and are not sent.
func (f *fetchCall) release() {
	for i := range f.reads {
		if s := f.reads[i].from.Source; s != nil {
			s.Release()
		}
		f.reads[i].from, f.reads[i].omitted = log.Range{}, nil
	}
}

// Finish reads again and answers, whatever woke it: records, a failure that the read will find, or the deadline. A postponed request is read now.
// Only a source can make it wait again.
func (f *fetchCall) Finish(c *server.Call) {
	reason, bytesBefore := f.waiter.Finish(), f.bytes
	switch {
	case len(f.postponed) > 0 && c.Alive():
		f.resume()
	case len(f.postponed) > 0:
	case c.Alive():
		f.img = f.h.Controller.Image()
		f.read(false)
		if reason != purgatory.Failed && f.awaitsSourcesAgain(bytesBefore) {
			c.Reply.Reset()
			c.Reply.SetFlexible(wire.FlexibleResponse(c.Key, c.Version))
			c.ParkAgain()
			f.wait()
			return
		}
		f.answer()
	default:
		f.session.End()
	}
	f.end()
}

// end lets go of what a pooled call should not keep alive, and gives f back.
func (f *fetchCall) end() {
	c := f.c
	f.endSources()
	clear(f.reads)
	f.prefetches = nil
	if cap(f.reads) > keepPartitions {
		f.reads, f.waiter = nil, purgatory.Waiter{}
	}
	if f.postponed = f.postponed[:0]; cap(f.postponed) > keepPostponed {
		f.postponed = nil
	}
	f.img, f.scanner, f.c, f.short, f.rack = nil, wire.FetchScanner{}, nil, false, ""
	giveBack(&fetchCalls, c)
}

// answer writes the reply. Records are not copied: the reply takes over the pinned ranges.
func (f *fetchCall) answer() {
	f.detachFromSources()
	throttleMs, denied := f.throttle()
	if denied {
		f.withhold(throttleMs)
		return
	}
	w := wire.FetchWriter{Version: f.c.Version}
	b := w.Begin(f.c.Reply.Buf(), throttleMs, 0, f.session.SessionID(), f.include())
	f.countedAt = time.Time{}
	for i := 0; i < len(f.reads); {
		first := &f.reads[i]
		if !first.included {
			i++
			continue
		}
		end, count := f.run(i)
		b = w.Topic(b, first.asked.Topic, first.asked.ID, count)
		for ; i < end; i++ {
			if f.reads[i].included {
				b = f.partition(w, b, &f.reads[i])
			}
		}
		b = w.EndTopic(b)
	}
	f.c.Reply.SetBuf(w.End(b, f.leaders))
	f.session.End()
}

// withhold answers without what was found: the client gets it when it asks again, after the wait.
func (f *fetchCall) withhold(throttleMs int32) {
	f.release()
	w := wire.FetchWriter{Version: f.c.Version}
	f.c.Reply.SetBuf(w.End(w.Begin(f.c.Reply.Buf(), throttleMs, 0, f.session.Withhold(), 0), nil))
	f.session.End()
}

func (f *fetchCall) partition(w wire.FetchWriter, b []byte, r *fetchRead) []byte {
	b = w.Partition(b, &r.result)
	if r.from.Source != nil {
		f.countFetched(r)
		f.c.Reply.SetBuf(b)
		at, end := r.from.Position, r.from.Position+int64(r.from.Size)
		for _, span := range r.omitted {
			f.c.Reply.Range(r.from.Source.Share(), at, int(span.From-at))
			at = span.To
		}
		f.c.Reply.Range(r.from.Source, at, int(end-at))
	} else if len(r.inline) > 0 {
		f.countFetched(r)
		b = append(b, r.inline...)
	}
	return w.EndPartition(b, &r.result)
}

// include decides what an incremental answer holds, and counts its topics: runs of partitions of the same topic, as in Kafka.
func (f *fetchCall) include() (topics int) {
	var last *session.Partition
	for i := range f.reads {
		r := &f.reads[i]
		if r.unchanged {
			continue
		}
		f.idle.note(r)
		if r.included = f.session.Include(r.asked, &r.result); !r.included {
			continue
		}
		if last == nil || !sameTopic(last, r.asked) {
			topics++
		}
		last = r.asked
	}
	return topics
}

// run is where the topic of read i ends, and how many of its partitions the answer has until there.
func (f *fetchCall) run(i int) (end, count int) {
	first := f.reads[i].asked
	for end = i; end < len(f.reads); end++ {
		switch r := &f.reads[end]; {
		case !r.included:
		case !sameTopic(first, r.asked):
			return end, count
		default:
			count++
		}
	}
	return end, count
}

func sameTopic(a, b *session.Partition) bool { return a.ID == b.ID && a.Topic == b.Topic }
