package rest

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/phrase"
	"ottla/internal/base/retry"
	"ottla/internal/registry/serde"
	"ottla/internal/rest/kafka"
	"ottla/log/batch"
	"ottla/protocol"
)

// plainReader reads a topic without a group, for one request.
type plainReader struct {
	*request
	topic   *image.Topic
	only    *int32 // the chosen partition
	from    string
	left    int64 // of the limit
	reader  *kafka.Reader
	decoder *serde.Decoder
	out     []byte
}

func readPlain(r *request) error {
	query, queryErr := r.parameters("from", "limit", "partition")
	only, partitionErr := parsePartition(query.Get("partition"))
	limit, err := r.intParameter("limit", math.MaxInt64)
	if err := cmp.Or(queryErr, partitionErr, err); err != nil {
		return err
	}
	if limit < 1 {
		return errorf(badRequest, "The parameter limit must be at least 1.")
	}
	t, err := r.topic(r.PathValue("topic"), protocol.OpRead)
	if err == nil && only != nil {
		_, err = partitionOf(t, *only)
	}
	if err != nil {
		return err
	}
	if err := r.takeSlot(); err != nil {
		return err
	}
	reader, err := r.s.cluster.NewReader(r.user, kafka.ReadCommitted)
	if err != nil {
		return err
	}
	defer reader.Close()
	p := &plainReader{
		request: r, topic: t, only: only, from: query.Get("from"), left: limit, reader: reader, decoder: r.decoder(false),
	}
	if r.wantsEvents() {
		return p.follow(r.whileConnected())
	}
	return p.list(r.whileConnected())
}

func (p *plainReader) partitions() (all []kafka.Partition) {
	for index := range int32(len(p.topic.Partitions)) {
		if p.only == nil || *p.only == index {
			all = append(all, kafka.PartitionOf(p.topic, index))
		}
	}
	return all
}

// span returns the offsets that a value of the parameter from means in partitions, and the partitions' ends.
func (p *plainReader) span(from string, partitions ...kafka.Partition) (offsets, ends kafka.Offsets, err error) {
	ends, err = p.reader.ListOffsets(p.ctx, kafka.End, kafka.ReadCommitted, partitions...)
	if err != nil || from == "end" {
		return ends, ends, err
	}
	n, err := strconv.ParseInt(from, 10, 64)
	if err != nil && from != "start" {
		offsets, err = p.offsetsAtTime(from, partitions)
		return offsets, ends, err
	}
	offsets, err = p.reader.ListOffsets(p.ctx, kafka.Start, kafka.ReadCommitted, partitions...)
	switch {
	case err != nil || from == "start":
		return offsets, ends, err
	case n < 0:
		for partition, start := range offsets {
			offsets[partition] = max(start, ends[partition]+n)
		}
		return offsets, ends, nil
	}
	// The offset may be within an open transaction.
	lasts, err := p.reader.ListOffsets(p.ctx, kafka.End, kafka.ReadUncommitted, partitions...)
	for partition, start := range offsets {
		offsets[partition] = max(start, min(n, lasts[partition]))
	}
	return offsets, ends, err
}

func (p *plainReader) offsetsAtTime(from string, partitions []kafka.Partition) (kafka.Offsets, error) {
	at, err := phrase.ParseTime(from, time.Now())
	if i := strings.LastIndex(from, " "); err != nil && i >= 0 { // a query turns a zone's + into a space
		at, err = phrase.ParseTime(from[:i]+"+"+from[i+1:], time.Now())
	}
	if err != nil {
		return nil, errorf(badRequest, "The parameter from must be start, end, an offset, -N for the last N, or "+
			"@TIME, which is %s; it is %.50q.", phrase.TimeForms, from)
	}
	return p.reader.ListOffsets(p.ctx, max(at.UnixMilli(), 0), kafka.ReadCommitted, partitions...)
}

// list sends the records that the topic has at present.
func (p *plainReader) list(ctx context.Context) error {
	offsets, ends, err := p.span(cmp.Or(p.from, "start"), p.partitions()...)
	if err != nil {
		return err
	}
	for partition, offset := range offsets {
		if offset < ends[partition] {
			p.reader.SetPosition(partition, offset)
		} else {
			delete(ends, partition)
		}
	}
	for lastRead := time.Now(); len(ends) > 0 && p.left > 0; {
		err := p.read(ctx, jsonLines, func(partition kafka.Partition, offset int64, line []byte) {
			if offset < ends[partition] {
				p.out = append(p.out, line...)
				p.left--
			}
		})
		busy := err != nil && codeOf(err) == tooMany
		if busy && time.Since(lastRead) < operationTimeout && retry.Sleep(ctx, 100*time.Millisecond) {
			continue
		}
		lastRead = time.Now()
		err = cmp.Or(err, p.reader.Stalled())
		onlySlow := p.status != 0 && errors.Is(err, kafka.ErrThrottled)
		if err != nil && !onlySlow {
			return err
		}
		for partition, offset := range p.reader.Positions() {
			if offset >= ends[partition] {
				p.reader.Remove(partition)
				delete(ends, partition)
			}
		}
	}
	return p.send(jsonLines, nil)
}

// read has add put the next records into the buffer, and sends that. It fetches nothing while the client is slow.
func (p *plainReader) read(
	ctx context.Context, mediaType string, add func(_ kafka.Partition, offset int64, line []byte),
) error {
	if err := p.logIn(); err != nil {
		return err
	}
	defer p.memory.Release()
	var line []byte
	var renderErr error
	err := p.reader.Read(ctx, time.Second, func(partition kafka.Partition, r *batch.Record) bool {
		if len(p.out) >= bufferBytes || p.left == 0 {
			return false
		}
		line, renderErr = p.render(ctx, line[:0], partition, r)
		if renderErr == nil {
			add(partition, int64(r.Offset), line)
		}
		return renderErr == nil
	})
	if len(p.out) > 0 {
		if err := p.logIn(); err != nil {
			return err
		}
		if err := p.send(mediaType, p.out); err != nil {
			return err
		}
	}
	// A reader that is catching up keeps its buffer, unless a large record has grown it.
	if len(p.out) > 0 && !p.reader.CaughtUp() && cap(p.out) <= 2*bufferBytes {
		p.out = p.out[:0]
	} else {
		p.out = nil
	}
	return cmp.Or(renderErr, err)
}
