package tier

// This file predicts what reconciling and salvaging leave of a partition whose replicas are lost.

import (
	"context"
	"fmt"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/object"
	"ottla/log/batch"
	"ottla/protocol"
)

// Outlook is what a partition keeps if an empty replica becomes its leader.
type Outlook struct {
	Kept       Offsets
	Unreadable int64 // of those records, because their objects are missing
	// Committed was the high watermark at the time Journaled, which is zero if the journal knows none.
	Committed protocol.Offset
	Journaled time.Time
}

// Outlooks reads the catalog and the journal, and changes nothing. The result is in the order of ids, which are
// partitions of one topic.
func (m *Manager) Outlooks(ctx context.Context, ids []protocol.TopicIDPartition, tiered bool) ([]Outlook, error) {
	view, err := m.o.Journal(ctx)
	if err != nil {
		return nil, err
	}
	sizes := map[string]int64{} // of the topic's objects, by key
	if tiered && len(ids) > 0 {
		err := m.o.Bucket.List(ctx, object.TopicPrefix(ids[0].ID), func(info bucket.Info) error {
			sizes[info.Key] = info.Size
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("list the topic's objects: %w", err)
		}
	}
	all := make([]Outlook, len(ids))
	byID, starts := map[protocol.TopicIDPartition]*Outlook{}, map[protocol.TopicIDPartition]journal.TailStart{}
	for i, id := range ids {
		last, _ := view.Position(id)
		o := &all[i]
		*o = Outlook{Kept: Offsets{last.LogStart, last.LogStart}, Committed: last.HighWatermark, Journaled: last.At}
		if !tiered {
			continue
		}
		e, err := m.usableEntry(ctx, id)
		if err != nil {
			return nil, err
		}
		o.Kept.From = max(e.Start, last.LogStart)
		o.Kept.Next = max(e.End, last.LogStart)
		for _, r := range e.Ranges {
			if sizes[object.Key(id, r.ID, r.Base)] != r.Size() {
				o.Unreadable += int64(max(0, r.Next-max(r.Base, o.Kept.From)))
			}
		}
		marked := view.TieredEnd(id)
		if marked > e.End || last.Continues(e.End, e.LastEpoch) { // after a recovery, the claim completes the entry
			o.Kept.Next = max(o.Kept.Next, marked)
			byID[id], starts[id] = o, journal.TailStart{From: o.Kept.Next}
		}
	}
	if len(starts) == 0 {
		return all, nil
	}
	objects, err := shared.List(ctx, m.o.Bucket)
	if err != nil {
		return nil, err
	}
	err = view.ReplayTails(ctx, starts, func(batches journal.TailBatches) error {
		for id, b := range batches {
			if err := byID[id].extend(b, objects); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// usableEntry returns a partition's entry, or an empty one if an empty replica would discard its objects.
func (m *Manager) usableEntry(ctx context.Context, id protocol.TopicIDPartition) (catalog.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, catalogPatience)
	defer cancel()
	e, err := m.o.Catalog.Do(ctx, catalog.Request{Op: catalog.Describe, Partition: id})
	if err != nil {
		return e, fmt.Errorf("read the catalog: %w", err)
	}
	if activation, _ := m.o.Activation(id.ID); e.Claim == 0 || e.Activation < activation || initial(&e) {
		return catalog.Entry{LastEpoch: protocol.NoLeaderEpoch}, nil
	}
	return e, nil
}

func (o *Outlook) extend(batches []byte, objects shared.Listing) error {
	var h batch.Header
	for ; len(batches) > 0; batches = batches[h.Size():] {
		if err := batch.ParseHeader(batches, &h); err != nil {
			return err
		}
		o.Kept.Next = h.NextOffset()
		if !h.Attributes.Pointer() {
			continue
		}
		pointer, err := batch.ParsePointer(batches[:h.Size()])
		if err != nil {
			return err
		}
		if !objects.Has(pointer) {
			o.Unreadable += int64(h.Count)
		}
	}
	return nil
}
