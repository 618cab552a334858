package handlers

// Produce (key 0), versions 0 to 13: appends one batch to each partition named.
//
//	v0  messages of format 0 or 1, which become one batch (batch.FromMessages); a batch is accepted too, and so is
//	    an empty set of messages, which gets offset -1
//	v1  throttle time (KIP-13)
//	v2  log append time (KIP-32)
//	v3  only magic 2 batches, transactional id (KIP-98)
//	v4  KAFKA_STORAGE_ERROR is known to the client (KIP-112); before that NOT_LEADER_OR_FOLLOWER, which it retries
//	v5  log start offset in the response (KIP-107)
//	v6  throttling after the response (KIP-219)
//	v7  zstd (KIP-110): before that UNSUPPORTED_COMPRESSION_TYPE
//	v8  which records were refused, and an error message (KIP-467)
//	v9  flexible (KIP-482)
//	v10 the current leader and its address beside NOT_LEADER_OR_FOLLOWER (KIP-951)
//	v11 TRANSACTION_ABORTABLE (KIP-890)
//	v12 a produce request adds its partition to the transaction (KIP-890)
//	v13 topics by id (KIP-516): UNKNOWN_TOPIC_ID
//
// A request takes these steps:
//
//  1. The whole body is parsed. A malformed one closes the connection before anything is appended.
//  2. The first batch of a transaction in a partition is verified with the coordinator (00_produce_transaction.go).
//  3. Each batch is checked and appended, and its result is written to the response (00_produce_batch.go).
//  4. The connection's reader syncs the appends of all its pending requests together (server.Flusher).
//  5. With acks=-1 the call is parked until the high watermark has passed every batch (00_produce_acks.go). With acks=1
//     the response is sent at once. With acks=0 there is none, so an error closes the connection instead, which makes
//     the client refresh its metadata.
//
// By default acks=-1 (acks=all) thus waits for an fsync on every member of the ISR; ottla.durability=memory skips it.
// If the ISR is below min.insync.replicas before the append, nothing is appended: NOT_ENOUGH_REPLICAS. If it falls
// below after the append, the batch stays in the log and the high watermark stops. The call then waits for the ISR to
// recover, or gets REQUEST_TIMED_OUT. It never gets NOT_ENOUGH_REPLICAS_AFTER_APPEND.
//
// Package ingest has the rules of each kind of topic. It may refuse a batch, block the connection's later requests, or
// give its result later, also with acks=1 (produce_ingest.go). Only the client id "__admin_client" may write to the
// broker's internal topics.
//
// A *queue* is a share group (KIP-932), and a *redrive* sends its dead letters back to it. A batch of a redrive
// needs Read on that redrive's group (produce_redrive.go).
//
// A client over its quota (producer_byte_rate), or over a team's rate, has its batches appended. The response carries
// the throttle time, for which the connection is not read.
//
// Differs from Apache Kafka:
//   - An error comes with a message, which Kafka mostly leaves null.
//   - A partition that is named twice gets both batches and two results. Kafka silently drops the first batch.
//   - Null records are INVALID_RECORD, where Kafka closes the connection.
//   - More than 100,000 partitions in one request close the connection.

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/usage"
	"ottla/internal/ingest"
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

	// maxProducePartitions bounds the response, which is larger than a request for partitions without records.
	maxProducePartitions = 100_000

	acksAll  = ingest.AcksAll
	acksNone = ingest.AcksNone

	// adminClient is the client id of tools that repair internal topics, as in Kafka.
	adminClient = "__admin_client"
)

// produceCall is one Produce request. It is pooled, so that a request does not allocate.
type produceCall struct {
	h   *Handlers
	row *row
	c   *server.Call
	img *image.Image

	scanner       wire.ProduceScanner
	request       ingest.Request
	verifications txnVerifications

	batch     ingest.Batch     // the one being appended
	written   usage.Transfer   // to its topic
	topicName []byte           // as the request names that topic; empty from version 13 on
	topicID   protocol.TopicID // zero before version 13

	recordErrors []wire.RecordError  // scratch space of refuse
	leaders      []wire.NodeEndpoint // for the partitions that this broker does not lead
	firstErr     error               // of any partition

	waits  []produceWait // one for each Offset condition of waiter, in its order
	waiter purgatory.Waiter
}

func (h *Handlers) produce(row *row, c *server.Call) {
	p := take[produceCall](&produceCalls, c)
	p.h, p.row, p.c = h, row, c
	if err := p.appendAll(); err != nil {
		c.Close(err)
		p.end()
		return
	}
	// A batch that ingest stores elsewhere first waits long, and librdkafka sends a request for each partition. So such
	// requests do not count towards the connection's limit of calls in flight.
	light := p.batch.Topic.Deferred() && p.scanner.AllPartitions == 1
	p.releaseRequest()
	if p.scanner.Acks == acksNone {
		p.awaitUnacknowledged()
	}
	switch {
	case p.scanner.Acks == acksNone && p.firstErr != nil:
		c.Close(p.firstErr)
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
		p.waiter.Arm(0)
		return // Finish calls end
	}
	p.end()
}

// appendAll appends the request's batches and writes the response. An error closes the connection.
func (p *produceCall) appendAll() error {
	if err := p.parse(); err != nil {
		p.h.logRefusedRequest(p.c, len(p.c.Body), kerr.InvalidRequest, err.Error())
		return err
	}
	h, c := p.h, p.c
	p.img, p.firstErr = h.Controller.Image(), nil
	p.leaders, p.waits = p.leaders[:0], p.waits[:0]
	p.request = ingest.Request{
		Router: h.router(), Writer: p, Conn: c.Conn, Acks: p.scanner.Acks, FrameBytes: len(c.Body),
		TransactionalID: p.scanner.TransactionalID, AddsPartitions: c.Version >= addsSince,
		// For batches that ingest sends elsewhere. They give up before the request does, so the producer learns why.
		Deadline: c.Received.Add(min(p.timeout(), defaultTimeout) * 9 / 10),
	}
	refusal := p.authorizeTransaction()
	if refusal == nil && p.request.Transactional {
		var ended error
		if refusal, ended = p.verifyTransaction(); ended != nil {
			return ended
		}
	}
	p.appendTopics(refusal)
	return nil
}

func (p *produceCall) parse() error {
	if err := p.scanner.Reset(p.c.Version, p.c.Body); err != nil {
		return err
	}
	if n := p.scanner.AllPartitions; n > maxProducePartitions {
		return fmt.Errorf("produce request has %d partitions, more than the limit of %d", n, maxProducePartitions)
	}
	return nil
}

// appendTopics appends each batch and writes its result. A refusal that is not nil is the result of all of them.
func (p *produceCall) appendTopics(refusal error) {
	w := wire.ProduceWriter{Version: p.c.Version}
	p.c.Reply.SetFlexible(wire.FlexibleResponse(p.c.Key, p.c.Version))
	p.scanner.Rewind()
	b := w.Begin(p.c.Reply.Buf(), p.scanner.Topics-p.scanner.EmptyTopics)
	var teamWait time.Duration
	for name, id, ok := p.scanner.NextTopic(); ok; name, id, ok = p.scanner.NextTopic() {
		if p.scanner.Partitions() == 0 {
			continue // as in Kafka, the response leaves it out
		}
		err := refusal
		p.batch.Topic, p.written, p.topicName, p.topicID = ingest.Topic{}, usage.Transfer{}, name, id
		if err == nil {
			p.batch.Topic, err = p.resolveTopic(name, id)
		}
		b = w.Topic(b, name, id, p.scanner.Partitions())
		for index, records, ok := p.scanner.NextPartition(); ok; index, records, ok = p.scanner.NextPartition() {
			p.batch.Reset(index, records)
			if err != nil {
				p.logRefusal(p.h.topicName(name, id), len(records), err)
			}
			b = p.appendBatch(w, b, err)
		}
		b = w.EndTopic(b)
		if err == nil {
			p.c.Conn.Account().Wrote(p.c.Received, p.batch.Topic.Name, p.written)
			teamWait = max(teamWait, p.h.countForTeam(p.c, p.img, quota.ProducerBytes, p.batch.Topic.Name, p.written.Bytes))
		}
	}
	throttleMs := max(p.h.throttle(p.c, p.img, quota.ProducerBytes, float64(len(p.c.Body))), pause(p.c, teamWait))
	p.c.Reply.SetBuf(w.End(b, throttleMs, p.leaders))
}

// resolveTopic finds a topic that the client may write to. An unauthorized client is not told whether the topic exists,
// unless it asks by id.
func (p *produceCall) resolveTopic(name []byte, id protocol.TopicID) (ingest.Topic, error) {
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

func (p *produceCall) allowed(on protocol.ResourceType, name string) bool {
	return p.h.allowed(p.row, p.c, protocol.OpWrite, protocol.Resource{Type: on, Name: name})
}

// findTopic looks a topic up by id or by name. An unknown name gives neither a topic nor an error, because only an
// authorized client may learn that.
func findTopic(img *image.Image, byID bool, name []byte, id protocol.TopicID) (*image.Topic, error) {
	if !byID {
		return img.TopicNamed(name), nil
	}
	if t := img.TopicByID(id); t != nil {
		return t, nil
	}
	return nil, kerr.UnknownTopicID
}

// releaseRequest drops what a parked or pooled call must not keep in memory.
func (p *produceCall) releaseRequest() {
	p.img, p.batch.Topic, p.batch.Records, p.batch.Replica = nil, ingest.Topic{}, nil, nil
	p.topicName = nil
	p.request.Written()
}

// end returns p to the pool.
func (p *produceCall) end() {
	c := p.c
	clear(p.waits)
	if cap(p.waits) > keepPartitions {
		p.waits, p.waiter = nil, purgatory.Waiter{}
	}
	p.releaseRequest()
	p.scanner, p.c, p.request = wire.ProduceScanner{}, nil, ingest.Request{}
	p.verifications.reset()
	giveBack(&produceCalls, c)
}

// timeout is how long the response may wait. Kafka ignores timeout_ms unless acks is -1, so others may leave it at 0.
func (p *produceCall) timeout() time.Duration {
	if p.scanner.Acks != acksAll && p.scanner.TimeoutMs <= 0 {
		return defaultTimeout
	}
	return time.Duration(max(p.scanner.TimeoutMs, 0)) * time.Millisecond
}
