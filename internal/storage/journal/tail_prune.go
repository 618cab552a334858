package journal

import (
	"cmp"
	"context"
	"slices"

	"ottla/controller/image"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

// tailPruner is what the pruner's last run has found out about tail objects.
type tailPruner struct {
	superseded map[string]bool
	// needed has one run of each other object. While that is needed, the index is not read again.
	needed map[string]tailIndex
	image  *image.Image
	pulses map[sessionID]Pulse // from after the marks were read
}

// garbage returns the objects that this run and the last have found superseded. The marks' tiered ends count only
// once the catalog has been journaled in between.
func (p *tailPruner) garbage(ctx context.Context, v *View, current prefix.Generation, img *image.Image) (
	keys []string, err error,
) {
	if img.StorageEpoch() == 0 {
		return nil, nil
	}
	now := tailPruner{superseded: map[string]bool{}, needed: map[string]tailIndex{}, image: img}
	if now.pulses, _, err = pulses(ctx, v.bucket, current); err != nil {
		return nil, err
	}
	objects, err := listTails(ctx, v.bucket)
	if err != nil {
		return nil, err
	}
	kept, err := inherited(ctx, v.bucket, img)
	if err != nil {
		return nil, err
	}
	objects = slices.DeleteFunc(objects, func(o *tailObject) bool { return o.generation <= kept })
	journaled := p.catalogJournaledSince(v, current, img)
	for _, o := range objects {
		needed := func(r run) bool { return v.needsRun(o, r, current, img) }
		if o.tailIndex = p.needed[o.key]; !slices.ContainsFunc(o.runs, needed) {
			if err := o.readIndex(ctx, v.bucket); err != nil && !frame.Unreadable(err) {
				return nil, err
			}
		}
		if i := slices.IndexFunc(o.runs, needed); i >= 0 {
			now.needed[o.key] = tailIndex{metadataOffset: o.metadataOffset, runs: []run{o.runs[i]}}
		} else if now.superseded[o.key] = true; journaled && p.superseded[o.key] {
			keys = append(keys, o.key)
		}
		o.runs = nil // one index at a time stays in memory
	}
	*p = now
	return keys, nil
}

// catalogJournaledSince reports whether the leader of each partition of the catalog has begun and finished a round
// since the last run. A leader that was elected meanwhile must also have a chain of this leadership: either that round
// has continued the chain, or the chain is a newer copy.
func (p *tailPruner) catalogJournaledSince(v *View, current prefix.Generation, img *image.Image) bool {
	t := img.Topic(protocol.CatalogTopic)
	if p.image == nil || t == nil {
		return false
	}
	if p.image.CatalogLoss() != img.CatalogLoss() { // the marks may have tiered ends that the catalog has forgotten
		return false
	}
	for n, state := range t.Partitions {
		shard := protocol.TopicIDPartition{ID: t.ID, Partition: int32(n)}
		was, s := p.image.Partition(t.ID, int32(n)), v.chains[shard]
		if was == nil || s == nil || s.id.generation != current || s.id.broker != state.Leader {
			return false
		}
		ofThisLeadership := was.LeaderEpoch == state.LeaderEpoch || s.manifest.chains[shard].epoch == state.LeaderEpoch
		if !ofThisLeadership || s.beat.CopiedAfter <= p.pulses[s.id].beats {
			return false
		}
	}
	return true
}

// needsRun reports whether a restore may use r, if its catalog has the tiered ends of the view's marks.
func (v *View) needsRun(o *tailObject, r run, current prefix.Generation, img *image.Image) bool {
	if o.generation < v.first {
		return false
	}
	if img.Partition(r.partition.ID, r.partition.Partition) == nil { // deleted, unless the image is too old
		return cmp.Or(cmp.Compare(o.generation, current), cmp.Compare(o.metadataOffset, img.Offset())) > 0
	}
	k, s := v.newestTail(r.partition)
	if s == nil {
		return true
	}
	switch cmp.Or(cmp.Compare(o.generation, s.id.generation), cmp.Compare(r.since, k.epoch)) {
	case 1: // its leadership's first mark is yet to come
		return true
	case -1:
		r.next = k.matchedEnd(r)
	}
	return r.next > max(r.from, k.start, k.tail.tiered)
}
