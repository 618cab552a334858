package handlers

// This file checks and appends one batch of a Produce request, and writes its result.

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/wire"
)

// maxListingBytes is the size of a response from which each further batch lists only its first refused record.
// A reason can be a hundred times as long as a compressed record.
const maxListingBytes = 1 << 20

// appendBatch appends p.batch, unless its topic was refused, and adds its result to the response b.
func (p *produceCall) appendBatch(w wire.ProduceWriter, b []byte, topicErr error) []byte {
	verified := p.verifications.next()
	if topicErr != nil {
		return p.refuse(w, b, topicErr)
	}
	part, followsRefused, err := p.admitBatch()
	if err := cmp.Or(err, p.checkVersionAndAcks(), verified.err); err != nil {
		return p.refuse(w, b, err)
	}
	if p.c.Version < onlyBatchesSince && p.batch.Records != nil && len(p.batch.Records) == 0 { // no messages
		b, _ = w.Partition(b, &wire.ProduceResult{
			Index: p.batch.Partition, BaseOffset: protocol.NoOffset, LogAppendTime: protocol.NoTimestamp,
		})
		return b
	}
	p.batch.Replica = part
	p.batch.Options = log.AppendOptions{
		Origin: log.Client, CallerFlushes: true, Guard: verified.guard, Unverified: p.verifications.disabled,
		TransactionV2:       p.request.Transactional && p.request.AddsPartitions,
		StrictProducerLimit: p.floods(), FollowsRefused: followsRefused,
	}
	p.batch.Info.StoredBytes, p.batch.Info.Duplicate = 0, false // only an append sets them
	pending, err := p.request.Write(&p.batch)
	if err != nil {
		return p.refuse(w, b, err)
	}
	if followsRefused {
		p.c.Conn.Overtaking().Forget(p.stream())
	}
	p.countWritten()
	if pending != nil {
		return p.awaitPending(w, b, pending)
	}
	info, r := &p.batch.Info, wire.ProduceResult{Index: p.batch.Partition}
	r.BaseOffset, r.LogAppendTime, r.LogStart = info.BaseOffset, info.LogAppendTime, info.LogStartOffset
	b, at := w.Partition(b, &r)
	if p.scanner.Acks == acksAll {
		p.awaitHighWatermark(part, at)
	}
	return b
}

// admitBatch finds the replica that takes p.batch, and applies the checks that come before the log's own.
func (p *produceCall) admitBatch() (part Partition, followsRefused bool, err error) {
	if part, err = p.receiver(&p.batch); err != nil {
		return nil, false, err
	}
	if followsRefused, err = p.checkOrder(); err != nil {
		return nil, false, err
	}
	if p.c.Version < onlyBatchesSince { // all later steps know only format 2
		converted, err := batch.FromMessages(p.batch.Records)
		if err != nil {
			return nil, false, err
		}
		p.batch.Reset(p.batch.Partition, converted)
	}
	return part, followsRefused, p.checkRedrive()
}

func (p *produceCall) checkVersionAndAcks() error {
	switch acks := p.scanner.Acks; {
	case p.batch.Parsed && p.batch.Header.Attributes.Codec() == batch.Zstd && p.c.Version < zstdSince:
		return errZstd
	case acks < acksAll || acks > 1:
		return kerr.InvalidRequiredAcks
	}
	return nil
}

var errZstd = protocol.Errorf(kerr.UnsupportedCompressionType,
	"Produce requests before version %d are not allowed to use ZStandard compression", zstdSince)

// floods reports whether p.batch is the first of a producer whose client has lately brought many producer ids.
func (p *produceCall) floods() bool {
	h := &p.batch.Header
	first := p.batch.Parsed && h.HasProducer() && h.ProducerEpoch == 0 && h.BaseSequence == 0
	return first && p.c.Conn.Account().FirstBatch(p.c.Received, p.batch.Topic.Name, h.ProducerID)
}

func (p *produceCall) countWritten() {
	p.written.Bytes += int64(len(p.batch.Records))
	if !p.batch.Info.Duplicate {
		p.written.Records += int64(p.batch.Header.LastOffsetDelta) + 1
	}
	p.written.Stored += int64(p.batch.Info.StoredBytes)
}

// refuse answers p.batch with an error, and lists the records that caused it.
func (p *produceCall) refuse(w wire.ProduceWriter, b []byte, err error) []byte {
	if err = p.redirect(err); err == nil {
		return b // with acks=0, no response is sent
	}
	p.request.Refused(&p.batch, err)
	p.awaitRetry(err)
	p.written.Refused++
	if t := p.batch.Topic.Topic; t != nil { // appendTopics logs the batches of a refused topic
		p.logRefusal(t.Name, len(p.batch.Records), err)
	}
	info, r := &p.batch.Info, wire.ProduceResult{Index: p.batch.Partition}
	r.BaseOffset, r.LogAppendTime, r.LogStart = protocol.NoOffset, protocol.NoTimestamp, protocol.NoOffset
	if tellsLogStart(err) {
		r.LogStart = info.LogStartOffset
	}
	p.setError(&r, p.batch.Topic.Topic, err)
	p.recordErrors = p.recordErrors[:0]
	for i := range info.RecordErrors {
		e := &info.RecordErrors[i]
		p.recordErrors = append(p.recordErrors, wire.RecordError{BatchIndex: e.Index, Message: &e.Message})
		if len(b) > maxListingBytes {
			break
		}
	}
	r.RecordErrors = p.recordErrors
	b, _ = w.Partition(b, &r)
	return b
}

// tellsLogStart reports whether a refusal carries the log start offset. In Kafka all do, except the expected ones.
func tellsLogStart(err error) bool {
	switch protocol.ErrorCode(err) {
	case kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code, kerr.NotLeaderForPartition.Code,
		kerr.MessageTooLarge.Code, kerr.RecordListTooLarge.Code, kerr.CorruptMessage.Code, kerr.KafkaStorageError.Code:
		return false
	}
	return true
}

func (p *produceCall) setError(r *wire.ProduceResult, topic *image.Topic, err error) {
	if p.firstErr == nil {
		p.firstErr = err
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
