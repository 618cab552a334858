package handlers

// Produce (key 0), versions 0 to 13: appends one batch to each partition named.
//
//	v0  messages of format 0 or 1, which become one batch (batch.FromMessages); a batch is accepted too, and so is
//	    an empty set of messages, which gets offset -1
//	v1  throttle time (KIP-13)
//	v2  log append time (KIP-32)
//	v3  only magic 2 batches, transactional id (KIP-98)
//	v4  KAFKA_STORAGE_ERROR is known to the client (KIP-112); before that NOT_LEADER_OR_FOLLOWER, which it retries
//	v5  log start offset in the answer (KIP-107)
//	v6  throttling after the response (KIP-219)
//	v7  zstd (KIP-110): before that UNSUPPORTED_COMPRESSION_TYPE
//	v8  which records were refused, and an error message (KIP-467)
//	v9  flexible (KIP-482)
//	v10 the current leader and its address beside NOT_LEADER_OR_FOLLOWER (KIP-951)
//	v11 TRANSACTION_ABORTABLE (KIP-890)
//	v12 a produce request adds its partition to the transaction (KIP-890)
//	v13 topics by id (KIP-516): UNKNOWN_TOPIC_ID
//
// acks 1 is answered after the append, acks -1 when the high watermark has passed the batch (REQUEST_TIMED_OUT after timeout_ms, NOT_LEADER_OR_FOLLOWER when leadership was lost), 0 never:
// an error then closes the connection, so that the client looks at its metadata again. Other acks are INVALID_REQUIRED_ACKS. A body that does not parse to its
// end closes the connection before anything is appended. The topics that the broker itself writes are INVALID_TOPIC_EXCEPTION, but for a client that calls itself "__admin_client".
//
// A transactional batch needs Write on its transactional id, else TRANSACTIONAL_ID_AUTHORIZATION_FAILED for everything. The first one of a transaction in a partition waits for the transaction's coordinator, and the connection's
// next requests with it (enlist.go): INVALID_TXN_STATE or TRANSACTION_ABORTABLE if the partition does not belong to the transaction, NOT_ENOUGH_REPLICAS if the coordinator does not answer. Two producers in one request
// are INVALID_PRODUCER_ID_MAPPING. A transactional id beside plain batches means nothing, as in Kafka.
//
// A batch with the producer id of a redrive needs Read on the group of that redrive (produce_redrive.go).
//
// Package ingest has the rules of each kind of topic. It may refuse a batch, hold the connection's next requests, or
// give its result later, with acks 1 as with -1 (produce_ingest.go).
//
// A client beyond its quota (producer_byte_rate) is told how long to wait, and its connection is not read until then. What it has sent is appended.
//
// Differs from Apache Kafka: an error tells its words where Kafka mostly leaves the message null. A partition that is named twice gets both batches and two answers, where Kafka appends the
// last one and drops the other without a word. Null records are INVALID_RECORD, where Kafka closes the connection. More than 100,000 partitions in one request close the connection.

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/usage"
	"ottla/internal/ingest"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/quota"
	"ottla/protocol/server"
	"ottla/protocol/wire"
)

const (
	onlyBatchesSince         = 3
	produceStorageErrorSince = 4
	zstdSince                = 7

	// maxProducePartitions bounds the answer, which is larger than the request where that names partitions without records.
	maxProducePartitions = 100_000
	// maxListingBytes is the size of an answer from which each further batch lists only its first refused record.
	// A reason can be a hundred times as long as a compressed record.
	maxListingBytes = 1 << 20

	acksAll  = ingest.AcksAll
	acksNone = ingest.AcksNone
)

// produceCall is one Produce request: scanned and answered in one pass, and, with acks -1, parked with its answer already laid out.
type produceCall struct {
	h   *Handlers
	row *row
	c   *server.Call
	img *image.Image

	scanner   wire.ProduceScanner
	request   ingest.Request
	batch     ingest.Batch     // the one whose turn it is
	written   usage.Transfer   // to its topic
	topicName []byte           // as the request names that topic; empty from version 13 on
	topicID   protocol.TopicID // zero before version 13
	refused   []wire.RecordError
	leaders   []wire.NodeEndpoint
	failed    error // the first error of any partition

	unverified bool       // transaction.partition.verification.enable is off
	enlisted   []enlisted // those about which the coordinator was asked, in the request's order
	at, asked  int        // the partition whose turn it is, and the next of enlisted

	waits  []produceWait // one per Offset condition of waiter, in its order
	waiter purgatory.Waiter
}

// produceWait is a batch that was appended and is not acknowledged yet.
type produceWait struct {
	at                      int // its answer's place in the reply
	partition               protocol.TopicIDPartition
	base, logStart          protocol.Offset
	logAppendTime           int64
	leadershipLostMeanwhile bool
	pending                 *ingest.Pending // if the batch was not appended here
	end                     int             // of its provisional answer
	bytes                   int             // of a pending batch
}

func (h *Handlers) produce(row *row, c *server.Call) {
	p := take[produceCall](&produceCalls, c)
	p.h, p.row, p.c = h, row, c
	err := p.scanner.Reset(c.Version, c.Body)
	if err == nil && p.scanner.AllPartitions > maxProducePartitions {
		err = fmt.Errorf("produce request has %d partitions, more than the limit of %d",
			p.scanner.AllPartitions, maxProducePartitions)
	}
	if err != nil {
		h.logRefusedRequest(c, len(c.Body), kerr.InvalidRequest, err.Error())
		c.Close(err)
		p.end()
		return
	}
	p.img, p.failed = h.Controller.Image(), nil
	p.leaders, p.waits = p.leaders[:0], p.waits[:0]
	p.request = ingest.Request{
		Router: h.router(), Writer: p, Conn: c.Conn, Acks: p.scanner.Acks, FrameBytes: len(c.Body),
		TransactionalID: p.scanner.TransactionalID, AddsPartitions: c.Version >= addsSince,
		Deadline: c.Received.Add(min(p.timeout(), defaultTimeout) * 9 / 10), // so that the producer is told the reason
	}
	whole := p.checkTransactional()
	if whole == nil && p.request.Transactional {
		var ended error
		p.unverified = !h.limitsOf(p.img).verifyTransactions
		if whole, ended = p.enlist(); ended != nil {
			c.Close(ended)
			p.end()
			return
		}
	}
	p.run(whole)
	// librdkafka sends a request for each partition, so many small requests must be able to wait at once.
	light := p.batch.Topic.Deferred() && p.scanner.AllPartitions == 1
	p.release()
	if p.scanner.Acks == acksNone {
		p.awaitUnacknowledged()
	}
	switch {
	case p.scanner.Acks == acksNone && p.failed != nil:
		c.Close(p.failed)
	case p.scanner.Acks == acksNone:
		c.NoReply()
	case len(p.waits) == 0:
		c.Done()
	default:
		if light {
			c.ParkLight(p)
		} else {
			c.Park(p)
		}
		p.waiter.Ready(0)
		return // Finish ends it
	}
	p.end()
}

// release drops what a waiting or idle call must not keep in memory.
func (p *produceCall) release() {
	p.img, p.batch.Topic, p.batch.Records, p.batch.Replica = nil, ingest.Topic{}, nil, nil
	p.topicName = nil
	p.request.Written()
}

// end lets go of the frame and gives p back.
func (p *produceCall) end() {
	c := p.c
	clear(p.waits)
	if cap(p.waits) > keepPartitions {
		p.waits, p.waiter = nil, purgatory.Waiter{}
	}
	p.release()
	p.scanner, p.c, p.request = wire.ProduceScanner{}, nil, ingest.Request{}
	p.unverified, p.enlisted, p.at, p.asked = false, p.enlisted[:0], 0, 0
	if cap(p.enlisted) > keepPartitions {
		p.enlisted = nil
	}
	giveBack(&produceCalls, c)
}

// checkTransactional is the error of the whole request if it holds a transactional batch that the caller may not write. What counts is the batches themselves, not what the
// request says about them (CVE-2018-17196).
func (p *produceCall) checkTransactional() error {
	for _, _, ok := p.scanner.NextTopic(); ok; _, _, ok = p.scanner.NextTopic() {
		for _, records, ok := p.scanner.NextPartition(); ok; _, records, ok = p.scanner.NextPartition() {
			if batch.ParseHeader(records, &p.batch.Header) != nil || !p.batch.Header.Attributes.Transactional() {
				continue
			}
			id := p.scanner.TransactionalID
			if id == nil || !p.allowed(protocol.ResourceTransactionalID, string(id)) {
				return kerr.TransactionalIDAuthorizationFailed
			}
			p.request.Transactional = true
		}
	}
	return nil
}

func (p *produceCall) allowed(on protocol.ResourceType, name string) bool {
	return p.h.allowed(p.row, p.c, protocol.OpWrite, protocol.Resource{Type: on, Name: name})
}

// run appends and writes the answer. whole, if not nil, is everybody's error.
func (p *produceCall) run(whole error) {
	w := wire.ProduceWriter{Version: p.c.Version}
	p.c.Reply.SetFlexible(wire.FlexibleResponse(p.c.Key, p.c.Version))
	p.scanner.Rewind()
	b := w.Begin(p.c.Reply.Buf(), p.scanner.Topics-p.scanner.EmptyTopics)
	for name, id, ok := p.scanner.NextTopic(); ok; name, id, ok = p.scanner.NextTopic() {
		if p.scanner.Partitions() == 0 {
			continue // not in the answer, as in Apache Kafka's
		}
		err := whole
		p.batch.Topic, p.written, p.topicName, p.topicID = ingest.Topic{}, usage.Transfer{}, name, id
		if err == nil {
			p.batch.Topic, err = p.topic(name, id)
		}
		b = w.Topic(b, name, id, p.scanner.Partitions())
		for index, records, ok := p.scanner.NextPartition(); ok; index, records, ok = p.scanner.NextPartition() {
			p.batch.Reset(index, records)
			if err != nil {
				p.logRefusal(p.h.topicName(name, id), len(records), err)
			}
			b = p.partition(w, b, err)
		}
		b = w.EndTopic(b)
		if err == nil {
			p.c.Conn.Account().Wrote(p.c.Received, p.batch.Topic.Name, p.written)
		}
	}
	p.c.Reply.SetBuf(w.End(b, p.h.throttle(p.c, p.img, quota.ProducerBytes, float64(len(p.c.Body))), p.leaders))
}

// topic resolves, authorises and admits one topic. A client that may not write is not told whether the topic exists,
// unless it asks by id.
func (p *produceCall) topic(name []byte, id protocol.TopicID) (ingest.Topic, error) {
	t, err := findTopic(p.img, p.c.Version >= 13, name, id)
	switch {
	case err != nil:
		return ingest.Topic{}, err
	case t == nil && p.allowed(protocol.ResourceTopic, string(name)):
		return ingest.Topic{}, kerr.UnknownTopicOrPartition
	case t == nil || !p.allowed(protocol.ResourceTopic, t.Name):
		return ingest.Topic{}, kerr.TopicAuthorizationFailed
	}
	return p.request.Router.Admit(p.img, t, p.c.ClientID == adminClient)
}

// adminClient is the client id that lets through what repairs internal topics by hand, as in Kafka.
const adminClient = "__admin_client"

// findTopic looks a topic up by what the request names it by. Without a topic of the name there is neither topic nor error: whether that may be told is for the authorizer to say.
func findTopic(img *image.Image, byID bool, name []byte, id protocol.TopicID) (*image.Topic, error) {
	if !byID {
		return img.TopicNamed(name), nil
	}
	if t := img.TopicByID(id); t != nil {
		return t, nil
	}
	return nil, kerr.UnknownTopicID
}

// partition writes p.batch and its answer. err, if not nil, is the refusal of its topic.
func (p *produceCall) partition(w wire.ProduceWriter, b []byte, err error) []byte {
	verification := p.nextEnlisted()
	if err != nil {
		return p.refuse(w, b, err)
	}
	part, err := p.receiver(&p.batch)
	followsRefused := false
	if err == nil {
		followsRefused, err = p.checkOrder()
	}
	if err == nil && p.c.Version < onlyBatchesSince {
		err = p.convertMessages()
	}
	if err == nil {
		err = p.checkRedrive()
	}
	if err := cmp.Or(err, p.check(), verification.err); err != nil {
		return p.refuse(w, b, err)
	}
	if p.c.Version < onlyBatchesSince && p.batch.Records != nil && len(p.batch.Records) == 0 {
		b, _ = w.Partition(b, &wire.ProduceResult{
			Index: p.batch.Partition, BaseOffset: protocol.NoOffset, LogAppendTime: protocol.NoTimestamp,
		})
		return b
	}
	p.batch.Replica = part
	p.batch.Options = log.AppendOptions{
		Origin: log.Client, Settles: true, Guard: verification.guard, Unverified: p.unverified,
		Bumps: p.request.Transactional && p.request.AddsPartitions, Floods: p.floods(), FollowsRefused: followsRefused,
	}
	p.batch.Info.StoredBytes, p.batch.Info.Duplicate = 0, false // only an append sets them
	pending, err := p.request.Write(&p.batch)
	if err != nil {
		return p.refuse(w, b, err)
	}
	if followsRefused {
		p.c.Conn.Overtaking().Forget(p.stream())
	}
	p.written.Bytes += int64(len(p.batch.Records))
	if !p.batch.Info.Duplicate {
		p.written.Records += int64(p.batch.Header.LastOffsetDelta) + 1
	}
	p.written.Stored += int64(p.batch.Info.StoredBytes)
	if pending != nil {
		return p.awaitPending(w, b, pending)
	}
	info, r := &p.batch.Info, wire.ProduceResult{Index: p.batch.Partition}
	r.BaseOffset, r.LogAppendTime, r.LogStart = info.BaseOffset, info.LogAppendTime, info.LogStartOffset
	b, at := w.Partition(b, &r)
	if p.scanner.Acks == acksAll {
		p.await(part, p.batch.Since, produceWait{
			at: at, partition: p.batch.ID(), base: r.BaseOffset, logStart: r.LogStart, logAppendTime: r.LogAppendTime,
		})
	}
	return b
}

// convertMessages replaces p.batch by a batch of format 2, so that all later steps know only that format.
func (p *produceCall) convertMessages() error {
	converted, err := batch.FromMessages(p.batch.Records)
	if err == nil {
		p.batch.Reset(p.batch.Partition, converted)
	}
	return err
}

// floods reports whether p.batch is the first of a producer whose client has lately brought many producer ids.
func (p *produceCall) floods() bool {
	h := &p.batch.Header
	first := p.batch.Parsed && h.HasProducer() && h.ProducerEpoch == 0 && h.BaseSequence == 0
	return first && p.c.Conn.Account().FirstBatch(p.c.Received, p.batch.Topic.Name, h.ProducerID)
}

// refuse answers p.batch with an error, and lists the records that caused it.
func (p *produceCall) refuse(w wire.ProduceWriter, b []byte, err error) []byte {
	p.request.Refused(&p.batch, err)
	p.awaitRetry(err)
	p.written.Refused++
	if t := p.batch.Topic.Topic; t != nil { // run logs the batches of a refused topic
		p.logRefusal(t.Name, len(p.batch.Records), err, p.batch.Info.RecordErrors...)
	}
	info, r := &p.batch.Info, wire.ProduceResult{Index: p.batch.Partition}
	r.BaseOffset, r.LogAppendTime, r.LogStart = protocol.NoOffset, protocol.NoTimestamp, protocol.NoOffset
	if tellsLogStart(err) {
		r.LogStart = info.LogStartOffset
	}
	p.fail(&r, p.batch.Topic.Topic, err)
	p.refused = p.refused[:0]
	for i := range info.RecordErrors {
		e := &info.RecordErrors[i]
		p.refused = append(p.refused, wire.RecordError{BatchIndex: e.Index, Message: &e.Message})
		if len(b) > maxListingBytes {
			break
		}
	}
	r.RecordErrors = p.refused
	b, _ = w.Partition(b, &r)
	return b
}

// check applies the rules of the request's version to p.batch.
func (p *produceCall) check() error {
	switch acks := p.scanner.Acks; {
	case p.batch.Parsed && p.batch.Header.Attributes.Codec() == batch.Zstd && p.c.Version < zstdSince:
		return errZstd
	case acks < acksAll || acks > 1:
		return kerr.InvalidRequiredAcks
	}
	return nil
}

var errZstd = protocol.Errorf(kerr.UnsupportedCompressionType, "Produce requests before version %d are not allowed to use ZStandard compression", zstdSince)

// tellsLogStart picks out the refusals that carry the log start: in Kafka all but those that it foresees.
func tellsLogStart(err error) bool {
	switch protocol.ErrorCode(err) {
	case kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code, kerr.NotLeaderForPartition.Code, kerr.MessageTooLarge.Code, kerr.RecordListTooLarge.Code,
		kerr.CorruptMessage.Code, kerr.KafkaStorageError.Code:
		return false
	}
	return true
}

// fail fills in an error.
func (p *produceCall) fail(r *wire.ProduceResult, topic *image.Topic, err error) {
	if p.failed == nil {
		p.failed = err
	}
	r.ErrorCode = codeForVersion(err, p.c.Version, produceStorageErrorSince)
	p.c.Reply.SetError(r.ErrorCode)
	if _, bare := err.(*kerr.Error); !bare {
		r.ErrorMessage = protocol.ErrorMessage(err)
	}
	if topic != nil && errors.Is(err, kerr.NotLeaderForPartition) {
		r.CurrentLeader, p.leaders = p.h.currentLeader(p.leaders, topic.ID, r.Index, p.c)
	}
}

// await registers one batch to wait for. since is that of the leadership before the append: had another one begun until the registration, the offset waited for might be another record's.
func (p *produceCall) await(part Partition, since protocol.LeaderEpoch, w produceWait) {
	p.startWaiting()
	p.waiter.Offset(part.Waiters(), p.batch.Info.NextOffset)
	w.leadershipLostMeanwhile = part.Offsets().Since != since
	p.waits = append(p.waits, w)
}

func (p *produceCall) startWaiting() {
	if len(p.waits) == 0 {
		p.h.Purgatory.Start(&p.waiter, p.c, p.c.Received.Add(p.timeout()))
	}
}

// timeout is how long the answer may wait. Kafka ignores timeout_ms unless acks is -1, so others may leave it at 0.
func (p *produceCall) timeout() time.Duration {
	if p.scanner.Acks != acksAll && p.scanner.TimeoutMs <= 0 {
		return defaultTimeout
	}
	return time.Duration(max(p.scanner.TimeoutMs, 0)) * time.Millisecond
}

// Finish corrects the answers of the batches that were not acknowledged, the last one first. The others stand as they were written.
func (p *produceCall) Finish(c *server.Call) {
	p.waiter.Finish()
	w := wire.ProduceWriter{Version: c.Version}
	told := len(p.leaders)
	for i := len(p.waits) - 1; i >= 0; i-- {
		wait := &p.waits[i]
		var err error
		switch outcome := p.waiter.Outcome(i); {
		case wait.pending != nil:
			p.answerPending(w, wait, outcome)
			continue
		case outcome == purgatory.Failed || wait.leadershipLostMeanwhile:
			err = kerr.NotLeaderForPartition
		case outcome != purgatory.Reached:
			err = kerr.RequestTimedOut
		default:
			err = p.request.Router.Confirm(wait.partition.ID)
		}
		if err == nil {
			continue
		}
		code := codeForVersion(err, c.Version, produceStorageErrorSince)
		c.Reply.SetError(code)
		w.Patch(c.Reply.Buf(), wait.at, code, wait.base, wait.logAppendTime, wait.logStart)
		if err == kerr.NotLeaderForPartition {
			var leader wire.CurrentLeader
			leader, p.leaders = p.h.currentLeader(p.leaders, wait.partition.ID, wait.partition.Partition, c)
			c.Reply.SetBuf(w.Lead(c.Reply.Buf(), wait.at, leader))
		}
	}
	if len(p.leaders) > told {
		c.Reply.SetBuf(w.EndAgain(c.Reply.Buf(), p.leaders[:told], p.leaders))
	}
	p.end()
}
