package receive

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/relay"
	"ottla/internal/meta/lease"
	"ottla/protocol"
)

// This file has the payloads of version 0 of peer.KeyLease. All methods share one request and one response.

const (
	methodLease int8 = iota
	methodAwait
	methodChange
	methodPurge
)

type request struct {
	method int8
	lease.Demand
	changes []lease.Change
}

type response struct {
	errs    []error // one for each change, or one for the call
	records []lease.Record
}

// ownErrors have no Kafka code, and travel as their index.
var ownErrors = []error{errIdle, lease.ErrEnded, lease.ErrFinished, lease.ErrStale, lease.ErrTooMany}

var errMalformed = protocol.Errorf(kerr.InvalidRequest, "malformed lease call between brokers")

func (r request) encode() []byte {
	b := kbin.AppendInt8(make([]byte, 0, 256), r.method)
	b = kbin.AppendCompactString(b, r.Group)
	b = appendList(b, r.Partitions, appendPartition)
	b = kbin.AppendCompactString(b, r.Holder)
	b = kbin.AppendVarlong(b, int64(r.Duration))
	b = kbin.AppendVarlong(b, int64(r.MaxRecords))
	b = kbin.AppendVarlong(b, int64(r.MaxBytes))
	b = kbin.AppendBool(b, r.KeyRuns)
	return appendList(b, r.changes, appendChange)
}

func readRequest(r *kbin.Reader) request {
	return request{
		method: r.Int8(),
		Demand: lease.Demand{
			Group: r.CompactString(), Partitions: readList(r, readPartition), Holder: r.CompactString(),
			Duration: time.Duration(r.Varlong()), MaxRecords: int(r.Varlong()), MaxBytes: int(r.Varlong()),
			KeyRuns: r.Bool(),
		},
		changes: readList(r, readChange),
	}
}

func (r response) encode() []byte {
	const overhead = 96 // bytes, roughly
	n := overhead
	for i := range r.records {
		n += overhead + size(&r.records[i])
	}
	return appendList(appendList(make([]byte, 0, n), r.errs, appendError), r.records, appendRecord)
}

func readResponse(r *kbin.Reader) response {
	return response{errs: readList(r, readError), records: readList(r, readRecord)}
}

func appendList[T any](b []byte, list []T, appendOne func([]byte, T) []byte) []byte {
	b = kbin.AppendArrayLen(b, len(list))
	for _, v := range list {
		b = appendOne(b, v)
	}
	return b
}

func readList[T any](r *kbin.Reader, readOne func(*kbin.Reader) T) (list []T) {
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		list = append(list, readOne(r))
	}
	return list
}

func appendError(b []byte, err error) []byte {
	own := slices.IndexFunc(ownErrors, func(e error) bool { return errors.Is(err, e) })
	return relay.AppendError(kbin.AppendInt8(b, int8(own)), err)
}

func readError(r *kbin.Reader) error {
	own, err := int(r.Int8()), relay.ReadError(r)
	if own >= 0 && own < len(ownErrors) {
		return ownErrors[own]
	}
	return err
}

func appendPartition(b []byte, p protocol.TopicIDPartition) []byte {
	return kbin.AppendInt32(kbin.AppendUuid(b, p.ID), p.Partition)
}

func readPartition(r *kbin.Reader) protocol.TopicIDPartition {
	return protocol.TopicIDPartition{ID: r.Uuid(), Partition: r.Int32()}
}

func appendReceipt(b []byte, r lease.Receipt) []byte {
	b = kbin.AppendInt64(appendPartition(b, r.Partition), int64(r.Offset))
	return kbin.AppendInt64(kbin.AppendInt16(kbin.AppendInt64(b, r.Incarnation), r.DeliveryCount), int64(r.Seal))
}

func readReceipt(r *kbin.Reader) lease.Receipt {
	return lease.Receipt{
		Partition: readPartition(r), Offset: protocol.Offset(r.Int64()), Incarnation: r.Int64(), DeliveryCount: r.Int16(),
		Seal: uint64(r.Int64()),
	}
}

func appendChange(b []byte, c lease.Change) []byte {
	return kbin.AppendVarlong(kbin.AppendInt8(appendReceipt(b, c.Receipt), int8(c.Action)), int64(c.Duration))
}

func readChange(r *kbin.Reader) lease.Change {
	return lease.Change{Receipt: readReceipt(r), Action: lease.Action(r.Int8()), Duration: time.Duration(r.Varlong())}
}

func appendRecord(b []byte, r lease.Record) []byte {
	b = appendReceipt(b, r.Receipt)
	b = kbin.AppendInt64(kbin.AppendInt64(b, r.TimestampMs), r.FirstLeasedMs)
	b = kbin.AppendVarintBytes(kbin.AppendVarintBytes(b, r.Key), r.Value)
	return appendList(b, r.Headers, func(b []byte, h kmsg.Header) []byte {
		return kbin.AppendVarintBytes(kbin.AppendVarintString(b, h.Key), h.Value)
	})
}

func readRecord(r *kbin.Reader) lease.Record {
	return lease.Record{
		Receipt: readReceipt(r), TimestampMs: r.Int64(), FirstLeasedMs: r.Int64(),
		Key: r.VarintBytes(), Value: r.VarintBytes(),
		Headers: readList(r, func(r *kbin.Reader) kmsg.Header {
			return kmsg.Header{Key: r.VarintString(), Value: r.VarintBytes()}
		}),
	}
}
