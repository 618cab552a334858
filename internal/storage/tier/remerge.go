package tier

// This file merges objects again if their merged successor is lost. The custodian keeps them in that case, and the
// disks have often given up their records.

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
	"ottla/internal/storage/rewrite"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

// maxSources bounds the footers that one attempt reads. A merge has at most 64 sources.
const maxSources = 256

// mergeAgain is a Rebuilder that reads only the store. It takes no sources of a compaction, because they may have
// values whose tombstones are gone.
func (p *Partition) mergeAgain(ctx context.Context, r Rebuild) (Rebuilt, error) {
	result := Rebuilt{LocalStart: NoRecords}
	sources, err := p.findSources(ctx, r.Lost)
	if err != nil {
		return result, fmt.Errorf("look for the objects that were merged: %w", err)
	}
	chain := chainOf(sources, r.Lost.Base, r.Lost.Next)
	var bytes int64
	for _, source := range chain {
		bytes += source.DataSize
	}
	if len(chain) == 0 || bytes != r.Lost.DataSize {
		return result, nil
	}
	err = rewrite.Run(ctx, rewrite.Merge(chain, p.entry.Load().Cleaned), rewrite.Options{
		Bucket: p.m.o.Bucket, Partition: r.Partition, NextID: func() object.ID { return r.ID },
		Commit: func(_ []object.ID, merged []object.Range, _ protocol.Offset) error {
			result.Range = &merged[0]
			return nil
		},
	})
	return result, err
}

// findSources returns the readable objects of the leader's history that lie within a lost one.
func (p *Partition) findSources(ctx context.Context, lost object.Range) ([]object.Range, error) {
	var candidates []bucket.Info
	err := p.m.o.Bucket.List(ctx, object.PartitionPrefix(p.lead.Partition), func(info bucket.Info) error {
		_, id, base, ok := object.ParseKey(info.Key)
		if ok && id != lost.ID && lost.Base <= base && base < lost.Next && len(candidates) < maxSources {
			candidates = append(candidates, info)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var footers []*object.Footer
	for _, info := range candidates {
		f, err := object.Discover(ctx, p.m.o.Bucket, info)
		if object.Damaged(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		footers = append(footers, &object.Footer{Range: f.Range, Epochs: f.Epochs}) // the rest can be large
	}
	return ofHistory(footers, lost, p.lead.Leader.Log().LeaderEpochs()), nil
}

// ofHistory returns the objects that have the records of a lost one. The backup keeps objects of other histories with
// the same offsets, and a log that has restarted without the lost footer has no epochs to tell them apart.
func ofHistory(footers []*object.Footer, lost object.Range, logEpochs []checkpoint.Epoch) (sources []object.Range) {
	last := slices.IndexFunc(footers, func(f *object.Footer) bool {
		return f.Next == lost.Next && f.LastEpoch == lost.LastEpoch
	})
	if last < 0 {
		return nil
	}
	for _, f := range footers {
		fits := func(epochs []checkpoint.Epoch) bool {
			epoch := checkpoint.EpochBefore(epochs, f.Next) // unknown below the log start offset, which is not served
			return epoch == f.LastEpoch || epoch == protocol.NoLeaderEpoch
		}
		if f.Next <= lost.Next && fits(logEpochs) && fits(footers[last].Epochs) {
			sources = append(sources, f.Range)
		}
	}
	return sources
}

// chainOf returns contiguous objects that stand for the offsets from base up to next, or nil.
func chainOf(objects []object.Range, base, next protocol.Offset) []object.Range {
	slices.SortFunc(objects, func(a, b object.Range) int { return cmp.Compare(b.Base, a.Base) })
	rest := map[protocol.Offset][]object.Range{next: {}} // the chain from an offset on
	for _, r := range objects {
		if after, reaches := rest[r.Next]; reaches && rest[r.Base] == nil {
			rest[r.Base] = append([]object.Range{r}, after...)
		}
	}
	return rest[base]
}
