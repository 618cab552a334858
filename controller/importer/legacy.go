package importer

// This file converts the messages of format v0 and v1 in a segment to batches.

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/protocol"
)

const (
	// Every format begins with offset (8 bytes) and length (4), and has its version at magicAt.
	magicAt = 16
	// maxMessage bounds a message, and what it decompresses to.
	maxMessage = 256 << 20
	// maxSegment is the largest segment that an index can address.
	maxSegment = math.MaxInt32
)

// onConverted takes the batch that stands for a message of format v0 or v1.
type onConverted func(h *batch.Header, converted []byte) error

// walkMessages converts the messages from position on, and returns where they end. If a message cannot be
// converted, the error is a *segment.CorruptionError. Its CRC tells a message from a batch with a corrupt magic byte.
func walkMessages(ctx context.Context, f *os.File, position, size int64, visit onConverted) (int64, error) {
	in := bufio.NewReaderSize(io.NewSectionReader(f, position, size-position), 64<<10)
	var message []byte
	for size-position > magicAt && ctx.Err() == nil {
		head, err := in.Peek(magicAt + 1)
		if err != nil {
			return position, err
		}
		length := batch.Overhead + int64(binary.BigEndian.Uint32(head[8:]))
		if head[magicAt] > 1 || length <= magicAt || length > min(size-position, maxMessage) {
			break
		}
		if int64(cap(message)) < length {
			message = make([]byte, length)
		}
		if _, err := io.ReadFull(in, message[:length]); err != nil {
			return position, err
		}
		var h batch.Header
		converted, err := batch.Upconvert(message[:length], maxMessage)
		if err == nil {
			err = batch.ParseHeader(converted, &h)
		}
		if err != nil {
			return position, &segment.CorruptionError{Name: f.Name(), Position: position, Offset: protocol.NoOffset, Err: err}
		}
		if err := visit(&h, converted); err != nil {
			return position, err
		}
		position += length
	}
	return position, ctx.Err()
}

// converter writes a segment with batches in place of its messages.
type converter struct {
	dir, suffix string
	modified    time.Time // of the original; retention goes by it for records without a timestamp
	limit       int64     // bytes of one file

	epochs []checkpoint.Epoch
	epoch  protocol.LeaderEpoch // of the previous batch

	base, next protocol.Offset // of the current file
	file       *os.File
	out        *bufio.Writer
	size       int64 // of the current file
	total      int64
}

// convertSegment converts the replica's file called name into the directory target. The result ends where the
// original is corrupt. It may need several files, and the base offset of the last one is returned.
func (j *job) convertSegment(ctx context.Context, r *replica, name, target string) (protocol.Offset, error) {
	from := filepath.Join(r.path(), name)
	info, err := os.Stat(from)
	if err != nil {
		return 0, err
	}
	base, suffix, _ := segment.ParseName(name)
	c := &converter{
		dir: target, suffix: suffix, modified: info.ModTime(), limit: maxSegment, epoch: r.log.legacy[name], next: base,
	}
	if c.epochs, err = checkpoint.ReadEpochs(readOnlyFS{}, r.path()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	err = c.convert(ctx, from)
	j.report.Bytes += c.total
	return c.base, err
}

func (c *converter) convert(ctx context.Context, from string) error {
	if err := c.open(); err != nil {
		return err
	}
	var buf []byte
	err := walkSegment(ctx, from, func(cursor *segment.Cursor) (err error) {
		if buf, err = cursor.Batch(buf); err != nil {
			return err
		}
		return c.write(&cursor.Header, buf)
	}, c.writeConverted)
	if isCorruption(err) {
		err = nil // checkLog has reported it
	}
	return errors.Join(err, c.close())
}

// writeConverted gives a batch the epoch that Kafka's history has for its offset, because the log checks that.
func (c *converter) writeConverted(h *batch.Header, converted []byte) error {
	h.LeaderEpoch = c.epoch
	for ; len(c.epochs) > 0 && c.epochs[0].Start <= h.BaseOffset; c.epochs = c.epochs[1:] {
		h.LeaderEpoch = max(h.LeaderEpoch, c.epochs[0].Epoch)
	}
	batch.Place(converted, h.BaseOffset, h.LeaderEpoch)
	return c.write(h, converted)
}

func (c *converter) write(h *batch.Header, b []byte) error {
	if c.size+int64(len(b)) > c.limit {
		if c.suffix == swapSuffix {
			return errors.New("a compacted segment is too large once converted: start Kafka and stop it cleanly")
		}
		if err := c.close(); err != nil {
			return err
		}
		if err := c.open(); err != nil {
			return err
		}
	}
	n, err := c.out.Write(b)
	c.size, c.total = c.size+int64(n), c.total+int64(n)
	c.next, c.epoch = h.NextOffset(), max(c.epoch, h.LeaderEpoch)
	return err
}

func (c *converter) open() (err error) {
	path := filepath.Join(c.dir, segment.Name(c.next, c.suffix))
	if c.file, err = os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, fileMode); err != nil {
		return err
	}
	c.base, c.size, c.out = c.next, 0, bufio.NewWriterSize(c.file, 256<<10)
	return nil
}

func (c *converter) close() error {
	f := c.file
	if f == nil {
		return nil
	}
	c.file = nil
	return errors.Join(c.out.Flush(), os.Chtimes(f.Name(), time.Time{}, c.modified), f.Sync(), f.Close())
}
