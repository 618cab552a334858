package batch

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// ValidateOptions is what a client's batch is checked against, beyond that it is true to itself.
type ValidateOptions struct {
	Partition       protocol.TopicPartition // for the words of the errors
	KeysRequired    bool                    // the topic is compacted
	Now             int64                   // milliseconds
	Timestamps      TimestampRule
	MaxDecompressed int // bytes that the records may inflate to
	// MaxRecordBytes limits each record of a compressed batch, without its length field
	// (max.decompressed.message.bytes). 0 means no limit.
	MaxRecordBytes int
	// TrustHeader accepts a compressed batch by its CRC and header, without decompressing it, unless
	// another option needs the records or the header's timestamps are suspect.
	TrustHeader bool
	Checker     Checker // sees every record; may be nil

	stamped bool // the client has set the timestamp type to LogAppendTime
}

// Validate is what every produced batch goes through, after Single has cut out b and decoded h: CRC, then header, then every record, compressed or not. What it accepts is true:
// count, offset deltas, sizes and times in the header are those of the records, so nobody behind it needs to doubt them.
//
// Two fields are mended instead of refused, in b and h with a new CRC, as Kafka does: the max timestamp (the largest of the records' times, at least NoTimestamp) and a
// timestamp type that only the leader may set. Under TimestampRule.LogAppendTime the former is left to StampLogAppendTime, and the latter is INVALID_TIMESTAMP for every record.
//
// The exception is TrustHeader. Readers of a log must therefore expect a batch with a valid CRC whose
// records cannot be decoded.
//
// Plain records cost a walk over their varints and no allocation; compressed ones are inflated piece by piece through a pooled window, and not kept.
//
// Errors, as Kafka's (LogValidator) unless noted, with b unchanged: CORRUPT_MESSAGE, which clients retry, for a wrong CRC; it wins over everything that the CRC covers.
// INVALID_RECORD for a header that contradicts itself or the records, and for records that do not parse or inflate (Kafka: UNKNOWN_SERVER_ERROR for some).
// *RecordErrors for records without a key, out of time, with a doubtful delay, or refused by the Checker;
// ErrUndecided if the Checker returns it.
// UNSUPPORTED_COMPRESSION_TYPE for a codec without a name (Kafka: UNKNOWN_SERVER_ERROR).
// MESSAGE_TOO_LARGE beyond MaxDecompressed (Kafka has no limit).
func Validate(b []byte, h *Header, o ValidateOptions) error {
	if sum := checksum(b); h.CRC != sum {
		return protocol.Errorf(kerr.CorruptMessage, "record batch is corrupt (stored crc = %d, computed crc = %d)", h.CRC, sum)
	}
	if err := h.check(); err != nil {
		return err
	}
	if err := h.checkClient(); err != nil {
		return err
	}
	o.stamped = h.Attributes.LogAppendTime()
	if o.trusts(h) {
		return nil
	}
	h.Attributes &^= logAppendTimeBit // before the walk: each record counts with its own time
	newest, err := walk(b[HeaderSize:], h, &o)
	if err != nil {
		return err
	}
	if !o.Timestamps.LogAppendTime && (o.stamped || newest != h.MaxTimestamp) {
		be.PutUint16(b[attributesAt:], uint16(h.Attributes))
		setMaxTimestamp(b, newest)
		h.decode(b)
	}
	return nil
}

// trusts tells whether the records of a batch need not be read. Some clients leave the max timestamp
// unset. Retention goes by it, so it is computed for them as usual.
func (o *ValidateOptions) trusts(h *Header) bool {
	limited := o.MaxRecordBytes > 0 && o.MaxRecordBytes < o.MaxDecompressed
	if !o.TrustHeader || h.Attributes.Codec() == None || o.KeysRequired || limited || o.stamped || o.Checker != nil {
		return false
	}
	if int64(h.Count) > int64(h.Length) { // a few bytes must not be able to claim billions of offsets
		return false
	}
	return 0 < h.BaseTimestamp && h.BaseTimestamp <= h.MaxTimestamp &&
		o.Timestamps.allows(o.Now, h.BaseTimestamp) && o.Timestamps.allows(o.Now, h.MaxTimestamp)
}
