package archive

// This file reads batches from range objects.

import (
	"context"
	"slices"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
	"ottla/protocol"
)

// rangeRead is a range object of which the offsets from from on are wanted.
type rangeRead struct {
	object.Range
	partition protocol.TopicIDPartition
	from      protocol.Offset
}

// blockRead is a block of such an object. The index after the last block stands for the object's end.
type blockRead struct {
	footer *object.Footer
	index  int
}

// cover returns the accepted objects that continue a partition towards an offset.
func (r *replay) cover(p protocol.TopicIDPartition, to protocol.Offset, accept func(*reference) bool) []rangeRead {
	chain := r.Positions[p].Chain
	ranges, _ := r.ledger.objects[p].cover(r.next[p], to, func(ref *reference) bool {
		return ref.chain == chain && accept(ref)
	})
	var all []rangeRead
	for _, found := range ranges {
		all = append(all, rangeRead{found, p, r.next[p]})
	}
	return all
}

func (o rangeRead) key() string { return object.Key(o.partition, o.ID, o.Base) }

func readFooters(
	ctx context.Context, b bucket.Bucket, all []rangeRead, use func(rangeRead, *object.Footer, error) error,
) error {
	size := func(o rangeRead) int64 { return int64(o.FooterSize) }
	fetch := func(ctx context.Context, o rangeRead) (*object.Footer, error) {
		return object.ReadFooter(ctx, b, o.partition, o.Range)
	}
	return prefetch(ctx, all, size, fetch, use)
}

func (r *replay) readRanges(ctx context.Context, all []rangeRead) error {
	if r.visit == nil {
		for _, o := range all {
			r.count(o.partition, o.DataSize, o.Base, o.Next)
		}
		return nil
	}
	for some := range slices.Chunk(all, prefetchRequests) {
		var blocks []blockRead
		err := readFooters(ctx, r.archive.bucket, some, func(o rangeRead, f *object.Footer, err error) error {
			if err != nil {
				return r.asGap(ctx, o.partition, err)
			}
			f.Producers, f.Aborted = nil, nil // they can be large
			for i, block := range f.Blocks {
				if block.Next > o.from && f.BlockBase(i) < r.Positions[o.partition].End {
					blocks = append(blocks, blockRead{f, i})
				}
			}
			blocks = append(blocks, blockRead{f, len(f.Blocks)})
			return nil
		})
		if err == nil {
			err = r.readBlocks(ctx, blocks)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// asGap names the partition and the offset in an error about a damaged object.
func (r *replay) asGap(ctx context.Context, p protocol.TopicIDPartition, err error) error {
	if !isDamage(err) {
		return err
	}
	r.damage = err
	return r.gap(ctx, p)
}

func (b blockRead) block() object.Block {
	if b.index == len(b.footer.Blocks) {
		return object.Block{Next: b.footer.Next}
	}
	return b.footer.Blocks[b.index]
}

func (r *replay) readBlocks(ctx context.Context, blocks []blockRead) error {
	size := func(b blockRead) int64 { return int64(b.block().Size) }
	fetch := func(ctx context.Context, b blockRead) ([]byte, error) {
		if size(b) == 0 {
			return nil, nil
		}
		return b.footer.ReadBlock(ctx, r.archive.bucket, b.index, nil)
	}
	return prefetch(ctx, blocks, size, fetch, func(b blockRead, batches []byte, err error) error {
		if err != nil {
			return r.asGap(ctx, b.footer.Partition, err)
		}
		return r.deliver(b.footer.Partition, batches, b.block().Next)
	})
}
