package catalog

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// This file has version 0 of peer.KeyCatalog.

const (
	// pageSize is the most ranges in a response. With MaxObjects it keeps frames below 1 MiB.
	pageSize   = 8192
	maxMessage = 1 << 10 // bytes of an error's text
)

// call is a request to another broker. The response has the ranges that end above from.
type call struct {
	Request
	from  protocol.Offset
	limit uint8 // of those ranges; 0: pageSize
}

func (c *call) encode() []byte {
	b := putPartition([]byte{byte(c.Op)}, c.Partition)
	b = put64(put32(b, int32(c.LeaderEpoch), c.Activation, c.Claim), c.Floor)
	b = put64(b, c.MetadataOffset, c.Offset, c.InitialEnd, c.from)
	b = put32(append(b, c.limit), int32(len(c.Old)))
	for _, id := range c.Old {
		b = putID(b, id)
	}
	return putDamage(putRanges(b, c.Ranges), c.Damage)
}

func decodeCall(b []byte) (call, error) {
	d := decoder{b: b}
	c := call{Request: Request{
		Op: Op(d.byte()), Partition: d.partition(), LeaderEpoch: d.epoch(), Activation: d.int32(), Claim: d.int32(),
		Floor: d.int64(), MetadataOffset: d.offset(), Offset: d.offset(), InitialEnd: d.offset(),
	}, from: d.offset(), limit: d.byte()}
	for range d.count(idSize) {
		c.Old = append(c.Old, d.id())
	}
	c.Ranges = d.ranges()
	c.Damage = d.damage()
	return c, d.end()
}

// page is a response: an entry with some of its ranges, or an error.
type page struct {
	entry    Entry
	revision int64
	err      error
}

// last tells whether no range follows the page's.
func (p *page) last() bool {
	ranges := p.entry.Ranges
	return len(ranges) == 0 || ranges[len(ranges)-1].Next >= p.entry.End
}

// errorKinds gives each error that callers tell apart its number on the wire, from 1.
var errorKinds = []error{ErrFenced, errConflict, ErrCorrupt, kerr.CoordinatorNotAvailable, kerr.UnknownServerError}

// remoteError is an error of another broker.
type remoteError struct {
	kind error
	text string
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.kind }

func (p *page) encode() []byte {
	if p.err == nil {
		b := put64(putHeader([]byte{0}, &p.entry), p.revision)
		return putDamage(putRanges(b, p.entry.Ranges), p.entry.Damage)
	}
	cause := p.err
	if retriable(cause) {
		cause = kerr.CoordinatorNotAvailable
	}
	kind := 0
	for kind < len(errorKinds)-1 && !errors.Is(cause, errorKinds[kind]) {
		kind++
	}
	text := p.err.Error()
	return append([]byte{byte(kind + 1)}, strings.ToValidUTF8(text[:min(len(text), maxMessage)], "")...)
}

func decodePage(b []byte) (page, error) {
	d := decoder{b: b}
	switch kind := int(d.byte()); {
	case kind > len(errorKinds) || kind > 0 && len(d.b) > maxMessage:
		return page{}, fmt.Errorf("%w: an error of kind %d with %d bytes", errMalformed, kind, len(d.b))
	case kind > 0:
		return page{err: &remoteError{errorKinds[kind-1], string(d.b)}}, nil
	}
	p := page{entry: d.header(), revision: d.int64()}
	p.entry.Ranges = d.ranges()
	p.entry.Damage = d.damage()
	return p, d.end()
}

// retriable tells whether an error says that a shard is moving, loading or short of replicas.
func retriable(err error) bool {
	return errors.Is(err, kerr.NotCoordinator) || errors.Is(err, kerr.CoordinatorLoadInProgress) ||
		errors.Is(err, kerr.CoordinatorNotAvailable)
}
