package journal

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"ottla/internal/storage/frame"
	"ottla/log/batch"
	"ottla/protocol"
)

// TailStart says from which offset a restore needs the batches of a partition.
type TailStart struct {
	Name string // for Problems
	From protocol.Offset
}

// TailBatches holds the next whole batches of some partitions.
type TailBatches map[protocol.TopicIDPartition][]byte

// tailReplay is the progress of ReplayTails.
type tailReplay struct {
	view   *View
	next   map[protocol.TopicIDPartition]protocol.Offset
	damage []error // it is a problem only if batches turn out to be missing
}

// newestTail returns the newest mark of a partition and its session, which is nil unless the mark has a tail.
func (v *View) newestTail(p protocol.TopicIDPartition) (mark, *session) {
	if s := v.marks[p]; s != nil && s.manifest.marks[p].tail != nil {
		return s.manifest.marks[p], s
	}
	return mark{}, nil
}

// TieredEnd returns the tiered end in the newest mark of a partition that may hold pointers, or 0.
func (v *View) TieredEnd(p protocol.TopicIDPartition) protocol.Offset {
	if k, s := v.newestTail(p); s != nil {
		return k.tail.tiered
	}
	return 0
}

// Continues reports whether the marked log has the history of a bucket that ends at an offset, with a record of
// lastEpoch (-1: not known). It is false for a log without pointers.
func (p Position) Continues(end protocol.Offset, lastEpoch protocol.LeaderEpoch) bool {
	for _, epoch := range slices.Backward(p.Epochs) {
		if epoch.Start < end {
			return lastEpoch < 0 || epoch.Epoch == lastEpoch
		}
	}
	return len(p.Epochs) > 0 && p.Epochs[0].Epoch >= lastEpoch
}

// LatestEpoch returns the last of Epochs, or -1.
func (p Position) LatestEpoch() protocol.LeaderEpoch {
	if len(p.Epochs) == 0 {
		return protocol.NoLeaderEpoch
	}
	return p.Epochs[len(p.Epochs)-1].Epoch
}

// ReplayTails passes on the journaled batches of diskless partitions that the newest marked leadership had, in the
// order of each partition's offsets. It holds one object at a time. A partition ends before its first gap, which is
// added to Problems if that leadership had journaled it.
func (v *View) ReplayTails(ctx context.Context, starts map[protocol.TopicIDPartition]TailStart,
	apply func(TailBatches) error,
) error {
	t := &tailReplay{view: v, next: map[protocol.TopicIDPartition]protocol.Offset{}}
	for p, start := range starts {
		if _, s := v.newestTail(p); s != nil {
			t.next[p] = start.From
		}
	}
	if len(t.next) == 0 {
		return nil
	}
	objects, err := t.readIndexes(ctx)
	if err != nil {
		return err
	}
	for again := true; again; { // the order of the objects is only a guess
		again = false
		for _, o := range objects {
			if !slices.ContainsFunc(o.runs, t.continues) {
				continue
			}
			batches, err := t.take(ctx, o)
			if err == nil {
				err = apply(batches)
			}
			if again = true; err != nil {
				return err
			}
		}
	}
	t.reportGaps(starts)
	return nil
}

// readIndexes returns the objects with only the runs that are of use, each limited to its matchedEnd. The newest
// generation comes first.
func (t *tailReplay) readIndexes(ctx context.Context) ([]*tailObject, error) {
	objects, err := listTails(ctx, t.view.bucket)
	if err != nil {
		return nil, err
	}
	objects = slices.DeleteFunc(objects, func(o *tailObject) bool { return o.generation < t.view.first })
	for _, o := range objects {
		if err := t.note(o.readIndex(ctx, t.view.bucket)); err != nil {
			return nil, err
		}
		var useful []run
		for _, r := range o.runs {
			if from, wanted := t.next[r.partition]; wanted {
				k, _ := t.view.newestTail(r.partition)
				if r.next = k.matchedEnd(r); r.next > max(from, r.from) {
					useful = append(useful, r)
				}
			}
		}
		o.runs = useful
	}
	slices.SortFunc(objects, func(a, b *tailObject) int {
		return cmp.Or(cmp.Compare(b.generation, a.generation), cmp.Compare(a.writtenMs, b.writtenMs),
			cmp.Compare(a.key, b.key))
	})
	return objects, nil
}

// note records an error that is about an object, and returns any other.
func (t *tailReplay) note(err error) error {
	if !frame.Unreadable(err) {
		return err
	}
	t.damage = append(t.damage, err)
	return nil
}

func (t *tailReplay) continues(r run) bool {
	next := t.next[r.partition]
	return r.from <= next && next < r.next
}

// take removes the runs that continue their partitions from o, and returns their batches.
func (t *tailReplay) take(ctx context.Context, o *tailObject) (TailBatches, error) {
	runs, content, batches := o.runs, make([]byte, o.batchBytes), TailBatches{}
	o.runs = nil
	if err := t.view.bucket.Get(ctx, o.key, o.indexBytes, content); err != nil {
		return nil, t.note(fmt.Errorf("read %s: %w", o.key, err))
	}
	for _, r := range runs {
		if !t.continues(r) {
			o.runs = append(o.runs, r)
		} else if !t.takeRun(r, content[r.position:][:r.size], batches) {
			t.damage = append(t.damage, fmt.Errorf("%s has %w batches", o.key, ErrCorrupt))
		}
	}
	return batches, nil
}

func (t *tailReplay) takeRun(r run, b []byte, into TailBatches) (intact bool) {
	if crc32.Checksum(b, castagnoli) != r.crc {
		return false
	}
	var h batch.Header
	for p := r.partition; len(b) > 0; b = b[h.Size():] {
		if batch.ParseHeader(b, &h) != nil || h.Size() > len(b) {
			return false
		}
		if t.next[p] < h.NextOffset() && h.NextOffset() <= r.next {
			into[p], t.next[p] = append(into[p], b[:h.Size()]...), h.NextOffset()
		}
	}
	return true
}

// reportGaps names only the first partition, because one object serves thousands.
func (t *tailReplay) reportGaps(starts map[protocol.TopicIDPartition]TailStart) {
	short := slices.DeleteFunc(slices.Collect(maps.Keys(t.next)), func(p protocol.TopicIDPartition) bool {
		k, _ := t.view.newestTail(p)
		return t.next[p] < k.tail.from || t.next[p] >= k.tail.to
	})
	if len(short) == 0 {
		return
	}
	first := slices.MinFunc(short, comparePartitions)
	t.view.problem("an object in %s is missing or corrupt, so %s lacks its offsets from %d on (partitions that end "+
		"early: %d)", tailsPrefix, starts[first].Name, t.next[first], len(short))
	for _, err := range t.damage {
		t.view.problem("%v", err)
	}
}
