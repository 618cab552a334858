package handlers

// Produce (key 0), versions 3 to 13: appends one batch to each partition named. Versions 0 to 2 are advertised, as Apache Kafka 4 does for the sake of old librdkafka, and close the connection.
//
//	v3  magic 2 batches, transactional id (KIP-98)
//	v4  KAFKA_STORAGE_ERROR is known to the client (KIP-112)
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
// A topic may check its records against the schema registry (produce_checks.go): INVALID_RECORD with the refused
// records, or NOT_ENOUGH_REPLICAS if the registry does not answer about a new schema id.
//
// A mirrored topic refuses a batch with POLICY_VIOLATION, forwards it to the source, or holds it and the connection's
// next requests during a promotion (produce_mirrored.go).
//
// A diskless topic's batch is answered when its object is in the store and its pointer is committed, with acks 1 as
// with -1. While the store fails, the answer is KAFKA_STORAGE_ERROR (produce_diskless.go).
//
// A client beyond its quota (producer_byte_rate) is told how long to wait, and its connection is not read until then. What it has sent is appended.
//
// Differs from Apache Kafka: an error tells its words where Kafka mostly leaves the message null. A partition that is named twice gets both batches and two answers, where Kafka appends the
// last one and drops the other without a word. Null records are INVALID_RECORD, where Kafka closes the connection. More than 100,000 partitions in one request close the connection.

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/ingest/produce"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/quota"
	"ottla/protocol/server"
	"ottla/protocol/wire"
)

const (
	minProduce = 3
	zstdSince  = 7

	// maxProducePartitions bounds the answer, which is larger than the request where that names partitions without records.
	maxProducePartitions = 100_000
	// maxListingBytes is the size of an answer from which each further batch lists only its first refused record.
	// A reason can be a hundred times as long as a compressed record.
	maxListingBytes = 1 << 20

	acksAll  = -1
	acksNone = 0
)

// produceCall is one Produce request: scanned and answered in one pass, and, with acks -1, parked with its answer already laid out.
type produceCall struct {
	h   *Handlers
	row *row
	c   *server.Call
	img *image.Image

	scanner wire.ProduceScanner
	header  batch.Header
	info    log.AppendInfo
	refused []wire.RecordError
	leaders []wire.NodeEndpoint
	failed  error // the first error of any partition

	transactional bool       // there are batches of a transaction
	unverified    bool       // transaction.partition.verification.enable is off
	enlisted      []enlisted // those about which the coordinator was asked, in the request's order
	at, asked     int        // the partition whose turn it is, and the next of enlisted

	path        writePath   // of the topic whose turn it is
	checked     bool        // the topic whose turn it is checks its records
	recordCheck RecordCheck // nil until one does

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
	forwarded               *forwardedBatch // if the batch was not appended here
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
		c.Close(err)
		p.end()
		return
	}
	p.img, p.failed = h.Controller.Image(), nil
	p.leaders, p.waits = p.leaders[:0], p.waits[:0]
	whole := p.checkTransactional()
	if whole == nil && p.transactional {
		var ended error
		p.unverified = !h.limitsOf(p.img).verifyTransactions
		if whole, ended = p.enlist(); ended != nil {
			c.Close(ended)
			p.end()
			return
		}
	}
	p.run(whole)
	p.img, p.recordCheck = nil, nil // an idle slot keeps neither an old image nor schemas alive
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
		p.park()
		p.waiter.Ready(0)
		return // Finish ends it
	}
	p.end()
}

// end lets go of the frame and gives p back.
func (p *produceCall) end() {
	c := p.c
	clear(p.waits)
	if cap(p.waits) > keepPartitions {
		p.waits, p.waiter = nil, purgatory.Waiter{}
	}
	p.scanner, p.c, p.img = wire.ProduceScanner{}, nil, nil
	p.transactional, p.unverified, p.enlisted, p.at, p.asked = false, false, p.enlisted[:0], 0, 0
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
			if batch.ParseHeader(records, &p.header) != nil || !p.header.Attributes.Transactional() {
				continue
			}
			id := p.scanner.TransactionalID
			if id == nil || !p.allowed(protocol.ResourceTransactionalID, string(id)) {
				return kerr.TransactionalIDAuthorizationFailed
			}
			p.transactional = true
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
		var topic *image.Topic
		err := whole
		if err == nil {
			topic, err = p.topic(name, id)
		}
		p.path, p.checked = p.pathOf(topic), err == nil && p.checksRecords(topic.Name)
		b = w.Topic(b, name, id, p.scanner.Partitions())
		for index, records, ok := p.scanner.NextPartition(); ok; index, records, ok = p.scanner.NextPartition() {
			b = p.partition(w, b, topic, index, records, err)
		}
		b = w.EndTopic(b)
	}
	p.c.Reply.SetBuf(w.End(b, p.h.throttle(p.c, p.img, quota.ProducerBytes, float64(len(p.c.Body))), p.leaders))
}

// topic resolves and authorises one topic. Who may not write is not told whether it exists; ids are no secret.
func (p *produceCall) topic(name []byte, id protocol.TopicID) (*image.Topic, error) {
	t, err := findTopic(p.img, p.c.Version >= 13, name, id)
	switch {
	case t != nil && !p.allowed(protocol.ResourceTopic, t.Name), t == nil && err == nil && !p.allowed(protocol.ResourceTopic, string(name)):
		return nil, kerr.TopicAuthorizationFailed
	case t == nil && err == nil:
		return nil, kerr.UnknownTopicOrPartition
	case t != nil && p.img.IsInternal(t.Name) && (p.c.ClientID != adminClient || p.img.Protected(t.Name) != nil):
		return nil, kerr.InvalidTopicException
	case t != nil:
		if err := CheckSuperseded(p.h.Storage, p.img, t.Name); err != nil {
			return nil, err
		}
	}
	return t, err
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

// partition appends one batch, unless err says that nothing of this topic may be, and writes its answer.
func (p *produceCall) partition(w wire.ProduceWriter, b []byte, topic *image.Topic, index int32, records []byte, err error) []byte {
	r := wire.ProduceResult{Index: index, BaseOffset: protocol.NoOffset, LogAppendTime: protocol.NoTimestamp, LogStart: protocol.NoOffset}
	var part Partition
	var since protocol.LeaderEpoch
	p.info.RecordErrors = p.info.RecordErrors[:0]
	if err == nil {
		part, err = p.receiver(topic, index)
	}
	if err == nil {
		err = p.check(records)
	}
	o := log.AppendOptions{Origin: log.Client, Settles: true}
	if p.transactional {
		asked := p.nextEnlisted()
		o.Guard, o.Unverified, o.Bumps = asked.guard, p.unverified, p.c.Version >= addsSince
		if err == nil {
			err = asked.err
		}
	}
	var forwarded *forwardedBatch
	if err == nil && topic.FromMirror {
		forwarded, err = p.offerToMirror(topic, index, records)
	}
	if err == nil && forwarded == nil && p.path == toLogAfterStore {
		err = p.awaitStored(topic, index, part, records)
	}
	if err == nil && forwarded == nil {
		now := part.Offsets()
		since, p.info.LogStartOffset = now.Since, now.LogStart
		switch {
		case p.path == toStore:
			forwarded, err = p.store(topic, index, part, records)
		case p.checked:
			err = p.appendChecked(topic.Name, part, records, o)
		default:
			err = part.Append(records, p.scanner.Acks, o, &p.info)
		}
		if err != nil && p.checked && p.path != toLog {
			err = p.confirmRefusal(topic, index, part, err)
		}
		if err != nil && topic.FromMirror && p.mayFollowFailedForward(topic, err) {
			err = produce.ErrEarlierBatch
		}
		if err != nil && tellsLogStart(err) {
			r.LogStart = p.info.LogStartOffset
		}
	}
	if forwarded != nil {
		return p.awaitForwarded(w, b, protocol.TopicIDPartition{ID: topic.ID, Partition: index}, forwarded)
	}
	if err != nil {
		if p.path != toLog {
			p.noteRefused(topic, index, records, err)
		}
		p.fail(&r, topic, err)
		if len(b) > maxListingBytes && len(r.RecordErrors) > 1 {
			r.RecordErrors = r.RecordErrors[:1]
		}
		b, _ = w.Partition(b, &r)
		return b
	}
	r.BaseOffset, r.LogAppendTime, r.LogStart = p.info.BaseOffset, p.info.LogAppendTime, p.info.LogStartOffset
	b, at := w.Partition(b, &r)
	if p.scanner.Acks == acksAll {
		p.await(part, since, produceWait{at: at, partition: protocol.TopicIDPartition{ID: topic.ID, Partition: index}, base: r.BaseOffset, logStart: r.LogStart, logAppendTime: r.LogAppendTime})
	}
	return b
}

// check is what is asked of a batch here. A header that does not parse is left to the log, which looks at the CRC first and so tells damage from nonsense.
func (p *produceCall) check(records []byte) error {
	parsed := batch.ParseHeader(records, &p.header) == nil
	switch acks := p.scanner.Acks; {
	case parsed && p.header.Attributes.Codec() == batch.Zstd && p.c.Version < zstdSince:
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
	r.ErrorCode = protocol.ErrorCode(err)
	p.c.Reply.SetError(r.ErrorCode)
	if _, bare := err.(*kerr.Error); !bare {
		r.ErrorMessage = protocol.ErrorMessage(err)
	}
	if len(p.info.RecordErrors) > 0 {
		p.refused = p.refused[:0]
		for i := range p.info.RecordErrors {
			e := &p.info.RecordErrors[i]
			p.refused = append(p.refused, wire.RecordError{BatchIndex: e.Index, Message: &e.Message})
		}
		r.RecordErrors = p.refused
	}
	if topic != nil && errors.Is(err, kerr.NotLeaderForPartition) {
		r.CurrentLeader, p.leaders = p.h.currentLeader(p.leaders, topic.ID, r.Index, p.c)
	}
}

// await registers one batch to wait for. since is that of the leadership before the append: had another one begun until the registration, the offset waited for might be another record's.
func (p *produceCall) await(part Partition, since protocol.LeaderEpoch, w produceWait) {
	p.startWaiting()
	p.waiter.Offset(part.Waiters(), p.info.NextOffset)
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
		case wait.forwarded != nil:
			p.answerForwarded(w, wait, outcome)
			continue
		case outcome == purgatory.Failed || wait.leadershipLostMeanwhile:
			err = kerr.NotLeaderForPartition
		case outcome != purgatory.Reached:
			err = kerr.RequestTimedOut
		default:
			err = p.supersededMeanwhile(wait)
		}
		if err == nil {
			continue
		}
		code := protocol.ErrorCode(err)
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
