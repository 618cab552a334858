//go:build clients

package clients

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"strings"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// renderMessages describes the whole messages of a set, and returns the offset after them. What follows them is
// Kafka's padding, or a part of a message. Compressed bytes depend on the library, so wrappers are shown decompressed.
func (n *rawNames) renderMessages(set []byte, indent string) (text string, next int64) {
	for len(set) >= 12 {
		r := kbin.Reader{Src: set}
		offset, body := r.Int64(), r.Span(int(r.Int32()))
		if !r.Ok() {
			break
		}
		set, next, r = r.Src, offset+1, kbin.Reader{Src: body}
		intact := r.Uint32() == crc32.ChecksumIEEE(r.Src)
		magic, attributes, timestamp := r.Int8(), r.Int8(), int64(-1)
		if magic > 0 {
			timestamp = r.Int64()
		}
		key, value := r.NullableBytes(), r.NullableBytes()
		text += fmt.Sprintf("%soffset %d intact %v magic %d attributes %#x time %s key %q null %v",
			indent, offset, intact && r.Ok(), magic, attributes, n.time(timestamp), key, key == nil)
		codec := kgo.CompressionCodecType(attributes & 7)
		if codec == kgo.CodecNone {
			text += fmt.Sprintf(" value %s null %v\n", shorten(value), value == nil)
			continue
		}
		inner, err := kgo.DefaultDecompressor().Decompress(value, codec)
		wrapped, _ := n.renderMessages(inner, indent+"  ")
		text += fmt.Sprintf(" wraps (%v)\n%s", err, wrapped)
	}
	return text, next
}

// consumeOld notes, as one turn, what a consumer gets that fetches from an offset until it gets no further.
func (x *exchange) consumeOld(v int16, topic string, offset int64, maxBytes int32) {
	asked, all := fmt.Sprintf("Fetch v%d of %s from %d, %d bytes at a time", v, topic, offset, maxBytes), ""
	for {
		req := fetching(topic, nowhere, func(_ *fetchRequest, p *fetchPartition) {
			p.FetchOffset, p.PartitionMaxBytes = offset, maxBytes
		})
		p := must[*kmsg.FetchResponse](x, v, req).Topics[0].Partitions[0]
		text, next := x.known.renderMessages(p.RecordBatches, "")
		if all += text; next <= offset {
			all += fmt.Sprintf("error %d, high watermark %d", p.ErrorCode, p.HighWatermark)
			x.turns = append(x.turns, rawTurn{asked, all})
			return
		}
		offset = next
	}
}

// mixedBatch has a header, a null key, a tombstone, an empty value, and timestamps that are out of order.
func mixedBatch(codec kgo.CompressionCodecType) batch {
	b := batchOf("a", "b", "c", "", strings.Repeat("e", 500))
	b.attributes, b.max = int16(codec), rawTime+9
	b.records[0].headers = []kmsg.Header{{Key: "h", Value: []byte("dropped")}}
	b.records[1].key, b.records[1].nilKey, b.records[1].at = nil, true, 9
	b.records[2].value, b.records[2].at = nil, 4
	if codec == kgo.CodecSnappy {
		for i, r := range b.records {
			b.raw = r.append(b.raw, i)
		}
		b.raw = snappy.Encode(nil, b.raw)
	}
	return b
}

// oldFetchCases read with Fetch 0 to 3. Each has its topic filled once, and then gives every version the same turns.
func oldFetchCases() (cases []rawCase) {
	add := func(name string, fill func(x *exchange, topic string), read func(x *exchange, v int16, topic string)) {
		topic := fmt.Sprint("old-fetch-", len(cases))
		cases = append(cases, rawCase{oldPrefix + "fetch: " + name, func(x *exchange) {
			fill(x, topic)
			for v := range int16(4) {
				read(x, v, topic)
			}
		}})
	}
	with := func(config string, batches ...batch) func(*exchange, string) {
		return func(x *exchange, topic string) {
			x.topic(topic, 1, strings.Fields(config)...)
			x.fill(topic, 0, batches...)
		}
	}
	from := func(offset int64, maxBytes int32) func(*exchange, int16, string) {
		return func(x *exchange, v int16, topic string) { x.consumeOld(v, topic, offset, maxBytes) }
	}
	all := from(0, 1<<20)
	for codec, name := range []string{"uncompressed", "gzip", "snappy", "lz4", "zstd"} {
		b := mixedBatch(kgo.CompressionCodecType(codec))
		add(name, with("", b, b), all)
	}
	plain, zipped := mixedBatch(kgo.CodecNone), mixedBatch(kgo.CodecGzip)
	large := batchOf(strings.Repeat("x", 1000))
	add("append time", with("message.timestamp.type=LogAppendTime", plain, zipped), all)
	add("middle of a batch", with("", plain, zipped), from(3, 1<<20))
	add("middle of a compressed batch", with("", zipped), from(3, 1<<20))
	add("a record above the limit", with("", batchOf("a"), large, batchOf("b")), from(0, 500))
	add("a batch above the limit", with("", batchOf(strings.Repeat("x", 300), strings.Repeat("y", 300))), from(0, 500))
	add("transactions", fillWithTransactions, all)
	add("from a marker", fillWithTransactions, from(1, 1<<20))
	add("a marker at the limit", fillWithTransactions, from(0, 100))
	add("compacted", compacted(kgo.CodecNone), all)
	add("compacted and compressed", compacted(kgo.CodecGzip), all)
	add("errors", with("", plain), func(x *exchange, v int16, topic string) {
		for _, offset := range []int64{5, 6, -1, math.MaxInt64} {
			x.consumeOld(v, topic, offset, 1<<20)
		}
		x.consumeOld(v, "never-created", 0, 1<<20)
	})
	add("long poll", with(""), func(x *exchange, v int16, topic string) {
		req := fetching(topic, nowhere, func(r *fetchRequest, p *fetchPartition) {
			r.MinBytes, r.MaxWaitMillis, p.FetchOffset = 1, 60_000, int64(v)
		})
		answer := meanwhile[*kmsg.FetchResponse](x, v, req)
		x.fill(topic, 0, batchOf("late"))
		text, _ := x.known.renderMessages(answer().Topics[0].Partitions[0].RecordBatches, "")
		x.turns = append(x.turns, rawTurn{fmt.Sprint("a waiting Fetch v", v), text})
	})
	return cases
}

// fillWithTransactions writes a committed, an aborted and an open transaction, each of one record.
func fillWithTransactions(x *exchange, topic string) {
	id, producer := x.topic(topic, 1, fmt.Sprint("segment.ms=", math.MaxInt64)), x.transact(topic)
	for sequence := range int32(3) {
		producer.concluded(3, producer.additionOf(producer.epoch, topic, 0))
		producer.produce(9, topic, id, 0, producer.epoch, sequence)
		if sequence < 2 {
			producer.end(3, producer.epoch, sequence == 0)
		}
	}
	x.turns = nil // other cases compare those
}

// compacted leaves a batch with a gap in it and at its end, then an empty one, and then whole ones.
func compacted(codec kgo.CompressionCodecType) func(*exchange, string) {
	keyed := func(keys ...string) batch {
		b := batchOf(keys...)
		for i := range b.records {
			b.records[i].key = b.records[i].value
		}
		b.attributes = int16(codec)
		return b
	}
	return func(x *exchange, topic string) {
		x.topic(topic, 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "segment.bytes=10000")
		id, epoch := x.producerID(topic)
		filler := keyed("filler").with(func(b *batch) { b.attributes, b.records[0].value = 0, make([]byte, 9800) })
		x.fill(topic, 0, keyed("a", "x", "b", "y"), keyed("x").from(id, epoch, 0), keyed("x", "y"), filler)
		for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
			var first kmsg.RecordBatch
			p := must[*kmsg.FetchResponse](x, 11, fetchOf(topic, nowhere, 0)).Topics[0].Partitions[0]
			if err := first.ReadFrom(p.RecordBatches); err == nil && first.NumRecords == 2 {
				return
			} else if time.Now().After(deadline) {
				panic(setupError{errors.Join(errors.New("the topic was not compacted"), err)})
			}
		}
	}
}
