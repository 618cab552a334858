package remote

import (
	"errors"
	"fmt"
	"maps"
	"sort"
	"time"

	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/protocol"
)

// A search walks over the blocks of a partition until it has its answer. When it must wait for a load,
// the cache saves its progress, and the repeated call goes on from there. So a search needs only one
// footer and one block in memory at a time, and ends however small the cache is.

type searchKind int8

const (
	searchBatch searchKind = iota
	searchRecord
	searchTimestamp
	searchMaxTimestamp
)

// searchKey has the arguments on which a search's progress depends.
type searchKey struct {
	partition protocol.TopicIDPartition
	kind      searchKind
	from      protocol.Offset
	limit     protocol.Offset
	timestamp int64
}

// progress stays true when objects are replaced, because compaction only removes records.
type progress struct {
	next protocol.Offset // the search is done with the offsets below it
	// skipped is the last batch without records that a read has passed over.
	skipped []byte
	// best is the answer so far to MaxTimestamp, if found is set.
	best  log.TimestampOffset
	found bool
}

type savedSearch struct {
	progress
	saved time.Time
}

// search is one call's walk.
type search struct {
	searchKey
	progress
	cache   *Cache
	ranges  []object.Range
	resumed bool
}

// newSearch resumes the search with this key, or begins it. It lowers the limit to the end of ranges.
func (c *Cache) newSearch(key searchKey, ranges []object.Range) search {
	if len(ranges) > 0 {
		key.limit = min(key.limit, ranges[len(ranges)-1].Next)
	}
	s := search{searchKey: key, progress: progress{next: key.from}, cache: c, ranges: ranges}
	c.mu.Lock()
	defer c.mu.Unlock()
	if saved, ok := c.searches[key]; ok {
		s.progress, s.resumed = saved.progress, true
	}
	return s
}

// end saves the progress if the search is pending, and otherwise forgets it.
func (s *search) end(err error) {
	if s.next == s.from || err == nil && !s.resumed {
		return
	}
	c := s.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, pending := errors.AsType[*log.PendingError](err); !pending {
		delete(c.searches, s.searchKey)
	} else if s.resumed || len(c.searches) < maxQueued {
		if c.searches == nil {
			c.searches = map[searchKey]savedSearch{}
		}
		c.searches[s.searchKey] = savedSearch{s.progress, time.Now()}
	}
}

func (c *Cache) expireSearches(before time.Time) {
	maps.DeleteFunc(c.searches, func(_ searchKey, s savedSearch) bool { return s.saved.Before(before) })
	if len(c.searches) == 0 {
		c.searches = nil
	}
}

// place is a block of a partition: the indexes of its object in the ranges, and of the block in that.
type place struct{ object, block int }

// nextBlock moves s.next to the first block below the limit that has offsets from s.next on and a
// timestamp of at least minTimestamp, and pins it. If there is none, it returns nil with s.next at the
// limit.
func (s *search) nextBlock(minTimestamp int64) (*entry, place, error) {
	i := sort.Search(len(s.ranges), func(i int) bool { return s.ranges[i].Next > s.next })
	for ; s.next < s.limit; i++ {
		if i == len(s.ranges) || s.ranges[i].Base > s.next {
			return nil, place{}, storageError(fmt.Errorf("no object in tiered storage has offset %d", s.next))
		}
		r := &s.ranges[i]
		if r.DataSize > 0 && r.MaxTimestamp >= minTimestamp {
			if e, block, err := s.blockOf(r, minTimestamp); e != nil || err != nil {
				return e, place{i, block}, err
			}
		}
		s.next = min(r.Next, s.limit)
	}
	return nil, place{}, nil
}

// blockOf is nextBlock within the object r.
func (s *search) blockOf(r *object.Range, minTimestamp int64) (*entry, int, error) {
	c := s.cache
	head, err := c.pin(footerSource(s.partition, r))
	if err != nil {
		return nil, 0, err
	}
	f := head.footer
	if s.kind == searchMaxTimestamp {
		minTimestamp = max(minTimestamp, s.latestWithin(f))
	}
	i := sort.Search(len(f.Blocks), func(i int) bool { return f.Blocks[i].Next > s.next })
	for i < len(f.Blocks) && f.Blocks[i].MaxTimestamp < minTimestamp {
		i++
	}
	if i == len(f.Blocks) || f.BlockBase(i) >= s.limit {
		c.release(head)
		return nil, 0, nil
	}
	s.next = max(s.next, f.BlockBase(i))
	if head.block == wholeObject {
		return head, i, nil
	}
	defer c.unpin(head)
	e, err := c.pin(head.blockSource(i))
	return e, i, err
}

// release unpins an entry that its reader is done with.
func (c *Cache) release(e *entry) {
	c.finish(e, false)
	c.unpin(e)
}

// leave moves the search past the pinned block e.
func (s *search) leave(e *entry, at place) {
	s.next = min(e.footer.Blocks[at.block].Next, s.limit)
	s.cache.release(e)
}
