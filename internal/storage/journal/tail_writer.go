package journal

import (
	"context"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"sort"
	"time"

	"ottla/controller/image"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	// maxInlineBytes bounds the records that a tail takes between two moves of the tiered end. Behind more, it
	// waits for the uploader.
	maxInlineBytes = 64 << 10
	// tieredEpochs is how many leader epochs below the tiered end a mark has, for a restore whose catalog is older.
	tieredEpochs = 16
)

// tailBuffer is the tail object that is being built.
type tailBuffer struct {
	sequence int64 // of the last attempt to upload one
	runs     []run
	batches  []byte
}

// add appends the batch b, which r describes.
func (t *tailBuffer) add(r run, b []byte) {
	if n := len(t.runs); n > 0 {
		last := t.runs[n-1]
		if last.partition == r.partition && last.since == r.since && last.epoch == r.epoch && last.next == r.from {
			r.from, r.size, r.crc, t.runs = last.from, last.size, last.crc, t.runs[:n-1]
		}
	}
	r.size, r.crc = r.size+int64(len(b)), crc32.Update(r.crc, castagnoli, b)
	t.runs, t.batches = append(t.runs, r), append(t.batches, b...)
}

// followTail marks a partition that may hold pointers, and journals its newly committed batches.
func (w *writer) followTail(ctx context.Context, img *image.Image, topic *image.Topic, n int32) error {
	p := protocol.TopicIDPartition{ID: topic.ID, Partition: n}
	old, t := w.manifest.marks[p], new(tail)
	l, o, err := w.j.lead(p, &topic.Partitions[n])
	if err == nil {
		t.tiered, t.epochs, err = l.History()
	}
	if err != nil {
		w.freeze(p)
		return fmt.Errorf("the leadership is %w: %w", errNotReady, err)
	}
	t.epochs = latestEpochs(t.epochs, t.tiered)
	t.resume(old, o)
	promised := protocol.Offset(math.MaxInt64) // a restore is to have the offsets below it
	if !config.Diskless(img.Config(config.Topic, topic.Name)) {
		promised, err = l.PointerEnd()
	}
	if err == nil && promised > t.tiered { // beyond the last pointer too, for its marker
		err = w.copyTail(ctx, p, l, o, t)
		t.noteBacklog(old, min(promised, o.HighWatermark))
		if err == nil && o.HighWatermark < o.EpochStart { // the previous leader may have acknowledged more
			err = fmt.Errorf("the new leader's high watermark is %w", errNotReady)
		}
	}
	k := exactMark(o)
	k.tail = old.tail
	w.changed = w.changed || k != old || !t.equal(old.tail)
	k.tail = t
	w.manifest.marks[p] = k
	return err
}

func latestEpochs(epochs []checkpoint.Epoch, tiered protocol.Offset) []checkpoint.Epoch {
	below := sort.Search(len(epochs), func(i int) bool { return epochs[i].Start >= tiered })
	return slices.Clone(epochs[max(below-tieredEpochs, 0):])
}

// resume decides where the tail goes on. One that has kept up continues even below the tiered end, because the
// catalog's journal may lack that yet.
func (t *tail) resume(old mark, o log.Offsets) {
	t.from = max(t.tiered, o.LocalStart, o.LogStart)
	t.to = t.from
	was := old.tail
	if was == nil || was.lost || old.epoch != o.FirstEpoch || t.tiered < was.tiered {
		return
	}
	if keptUp := was.to >= max(old.end, o.LocalStart, o.LogStart); keptUp || was.to >= t.from {
		t.from, t.to = was.from, was.to
		if t.tiered == was.tiered {
			t.inlineBytes = was.inlineBytes
		}
	}
}

// copyTail extends t towards the high watermark.
func (w *writer) copyTail(ctx context.Context, p protocol.TopicIDPartition, l Log, o log.Offsets, t *tail) error {
	for t.to < o.HighWatermark && t.inlineBytes <= maxInlineBytes {
		if len(w.tails.batches) >= w.objectBytes {
			if err := w.uploadTails(ctx); err != nil {
				return uploadError{err}
			}
		}
		b, err := l.ReadUnresolved(t.to, o.HighWatermark, w.readBuffer())
		if err != nil {
			if now, ended := l.Offsets(); ended != nil || now.LocalStart > t.to {
				return fmt.Errorf("the log has changed, and is %w: %w", errNotReady, err)
			}
			return fmt.Errorf("read offset %d: %w", t.to, err)
		}
		if len(b) == 0 { // compaction has left no batch there
			return nil
		}
		var h batch.Header
		for ; len(b) > 0; b = b[h.Size():] {
			if err := batch.ParseHeader(b, &h); err != nil {
				return fmt.Errorf("read offset %d: %w", t.to, err)
			}
			if !h.Attributes.Pointer() && !h.Attributes.Control() && h.Count > 0 {
				if t.inlineBytes += h.Size(); t.inlineBytes > maxInlineBytes {
					break
				}
			}
			r := run{partition: p, since: o.FirstEpoch, epoch: h.LeaderEpoch, from: t.to, next: h.NextOffset()}
			w.tails.add(r, b[:h.Size()])
			t.to = r.next
		}
	}
	return nil
}

// uploadTails stores the buffered batches. Each attempt has its own key, because duplicates do no harm.
func (w *writer) uploadTails(ctx context.Context) error {
	t := &w.tails
	if len(t.runs) == 0 {
		return nil
	}
	if _, err := w.generation(ctx); err != nil {
		return err
	}
	t.sequence++
	index := tailIndex{writtenMs: time.Now().UnixMilli(), metadataOffset: w.j.o.Broker.Image().Offset(), runs: t.runs}
	key, frame := index.encode(w.session, t.sequence, len(t.batches))
	object := append(frame, t.batches...)
	if err := w.j.put(ctx, key, object); err != nil {
		return err
	}
	w.uploaded[key] = fingerprintOf(object)
	for _, r := range t.runs {
		w.tailEnds[key] = append(w.tailEnds[key], tailEnd{r.partition, r.since, r.next})
	}
	t.runs, t.batches = nil, nil
	return nil
}
