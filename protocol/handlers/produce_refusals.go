package handlers

// This file logs the batches that are refused for good. Many applications ignore a producer's errors, and with acks=0
// they get none.

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/server"
	"ottla/protocol/wire"
)

// logRefusal logs a batch's error, unless the producer sends the batch again.
func (p *produceCall) logRefusal(topic string, bytes int, err error) {
	code, isKafkas := errors.AsType[*kerr.Error](err)
	if !isKafkas {
		code = kerr.UnknownServerError
	}
	isDenial := code == kerr.TopicAuthorizationFailed || code == kerr.TransactionalIDAuthorizationFailed
	if isDenial || (p.scanner.Acks != acksNone && producersRetry(code)) { // a denial has its own line
		return
	}
	if e, ok := errors.AsType[*batch.RecordErrors](err); ok {
		err = &protocol.RuleError{Rule: fmt.Sprintf("in record %d, %s", e.Records[0].Index, e.Rule), Err: err}
	}
	p.h.Audit.Refused(auditedClient(p.c), audit.Refusal{
		Request: kmsg.Produce.Name(), Topic: topic, Bytes: int64(bytes), Code: code.Message, Cause: err,
	})
}

// producersRetry reports whether a batch is sent again after an error, with a chance of success.
func producersRetry(code *kerr.Error) bool {
	isAboutSequence := code == kerr.OutOfOrderSequenceNumber || code == kerr.UnknownProducerID
	return isAboutSequence || (code.Retriable && code != kerr.CorruptMessage)
}

// LogOversized implements server.Options.Oversized. It logs only Produce requests.
func (h *Handlers) LogOversized(conn *server.Conn, size int, start []byte, cause error) {
	if int16(binary.BigEndian.Uint16(start)) == kmsg.Produce.Int16() {
		header, body, _ := wire.ParseHeader(start) // a header that is cut short leaves the client id and the topic empty
		c := &server.Call{Conn: conn, Version: header.Version, ClientID: string(header.ClientID), Body: body}
		h.logRefusedRequest(c, size, kerr.MessageTooLarge, cause.Error()+"; see socket.request.max.bytes")
	}
}

// logRefusedRequest logs a Produce request that ends its connection. c.Body may be only the beginning.
func (h *Handlers) logRefusedRequest(c *server.Call, bytes int, code *kerr.Error, reason string) {
	h.Audit.Refused(auditedClient(c), audit.Refusal{
		Request: kmsg.Produce.Name(), Topic: h.topicName(wire.FirstProduceTopic(c.Version, c.Body)),
		Bytes: int64(bytes), Code: code.Message, Cause: protocol.Errorf(code, "%s", reason),
	})
}

// topicName returns the name of a topic that a request gives by name or by id, or the id if that is unknown.
func (h *Handlers) topicName(name []byte, id protocol.TopicID) string {
	if id == (protocol.TopicID{}) {
		return string(name)
	}
	if t := h.Controller.Image().TopicByID(id); t != nil {
		return t.Name
	}
	return id.String()
}
