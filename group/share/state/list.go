package state

// This file lists the share partitions of a shard, so that their leaders can resume them unasked.
//
// An opList has the shard in StartOffset, the last key of the previous page in key, and the version that
// the caller has already in epochs.Incarnation. Its result has the shard's version in the same field,
// the page in window, and next == endOfOffsets on the last page.

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/log/timeline"
	"ottla/protocol"
)

// listPageBytes ends a page of a listing.
const listPageBytes = 128 << 10

// Listing is the share partitions that one partition of Topic holds.
type Listing struct {
	// Version changes when a share partition is created, reset or deleted. The zero Listing has none.
	Version int64
	// Incarnations has Stored.Incarnation for each share partition. It must not be changed.
	Incarnations map[Key]int64
}

// List returns the share partitions in one partition of Topic. If they are still those of known, it
// returns that, at the cost of one small operation. It never creates Topic. A coordinator that is too
// old to list answers INVALID_REQUEST.
func (c *Client) List(ctx context.Context, shard int32, known Listing) (Listing, error) {
	var l Listing
	op := operation{kind: opList, epochs: Epochs{Incarnation: known.Version}}
	op.StartOffset = protocol.Offset(shard)
	for {
		res := c.doAll(ctx, []operation{op})[0]
		if res.err != nil || res.epochs.Incarnation == known.Version {
			return known, res.err
		}
		if l.Incarnations == nil { // with the first page's version, the next call sees any later change
			l = Listing{Version: res.epochs.Incarnation, Incarnations: map[Key]int64{}}
		}
		r := kbin.Reader{Src: res.window}
		for len(r.Src) > 0 {
			op.key = readKey(&r)
			l.Incarnations[op.key] = r.Int64()
		}
		switch {
		case !r.Ok(), res.next != endOfOffsets && len(res.window) == 0:
			return known, fmt.Errorf("list %s-%d: %w", Topic, shard, errMalformed)
		case res.next == endOfOffsets:
			return l, nil
		}
	}
}

// locate is Cluster.Locate for an operation.
func (op *operation) locate(cluster Cluster) (shard int32, leader protocol.BrokerID, exists bool) {
	if op.kind != opList {
		return cluster.Locate(op.key)
	}
	shard = int32(op.StartOffset)
	leader, exists = cluster.ShardLeader(shard)
	return shard, leader, exists
}

// listing is a shard's side of List.
type listing struct {
	version *timeline.Value[int64] // random and not 0, so that no other leadership or rollback repeats it
	// sorted holds the keys as they were at the version sortedAt.
	sorted   []Key
	sortedAt int64
}

func newListing(t *timeline.Timeline) listing {
	return listing{version: timeline.NewValue(t, rand.Int64()|1)}
}

func (l *listing) changed() { l.version.Set(rand.Int64() | 1) }

func compareKeys(a, b Key) int {
	return cmp.Or(cmp.Compare(a.Group, b.Group), bytes.Compare(a.TopicID[:], b.TopicID[:]),
		cmp.Compare(a.Partition, b.Partition))
}

// list answers an opList.
func (s *shard) list(op *operation) result {
	l := &s.listing
	res := result{epochs: Epochs{Incarnation: l.version.Get()}, next: endOfOffsets}
	if op.epochs.Incarnation == l.version.Get() {
		return res
	}
	if l.sortedAt != l.version.Get() {
		l.sorted, l.sortedAt = make([]Key, 0, s.partitions.Len()), l.version.Get()
		for key := range s.partitions.All() {
			l.sorted = append(l.sorted, key)
		}
		slices.SortFunc(l.sorted, compareKeys)
	}
	from, found := slices.BinarySearchFunc(l.sorted, op.key, compareKeys)
	if found {
		from++
	}
	for _, key := range l.sorted[from:] {
		if len(res.window) >= listPageBytes {
			res.next = 0
			break
		}
		p, _ := s.partitions.Get(key)
		res.window = kbin.AppendInt64(appendKey(res.window, key), p.epochs.Incarnation)
	}
	return res
}
