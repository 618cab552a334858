package segment

// The cache can only close files that nothing pins. To keep the pinned ones within a budget, each
// kind of holder changes its ways when the open files exceed its threshold, in eighths of the budget:
//
//	3  the cache keeps no more idle files
//	4  replies let go of their files (ForReply)
//	5  the store flushes logs whose files are pinned by unsynced writes (Crowded)
//	6  a writer syncs its file itself (Exhausted)
//
// Of the last two eighths, one is for a swap of compacted segments (MaxSwap), and one for files that
// are pinned during a single call.
const (
	idleEighths      = 3
	replyEighths     = 4
	crowdedEighths   = 5
	exhaustedEighths = 6
)

// SetBudget limits the open files, pinned or idle, to n. It comes before the first file is opened.
func (f *Files) SetBudget(n int) {
	f.budget = int64(n)
	f.limit = min(f.limit, n*idleEighths/8)
}

// above tells whether more than so many eighths of the budget are open. Normally that is one atomic
// load.
func (f *Files) above(eighths int64) bool {
	threshold := f.budget * eighths / 8
	if f.count.Load() <= threshold {
		return false
	}
	f.shrink(f.limit, scanSteps) // files that were pinned a moment ago may be idle
	return f.count.Load() > threshold
}

// Crowded tells whether files with unsynced writes should be synced soon, so that they can close.
func (f *Files) Crowded() bool { return f.above(crowdedEighths) }

// Exhausted tells whether a writer must sync and release its file before it goes on.
func (f *Files) Exhausted() bool { return f.above(exhaustedEighths) }

// CloseUnpinned closes every file that is not pinned, and tells whether there was one.
func (f *Files) CloseUnpinned() bool { return f.shrink(0, 2*f.Open()) }

// MaxSwap is how many segments one compacted segment may replace. A swap pins four files of each.
func (s *Segment) MaxSwap() int { return int(max(2, s.log.files.budget/8/4)) }

// ForReply takes over the caller's pin and returns the handle to put into a reply, which may cover
// thousands of partitions and wait for a slow client.
//
// Normally that is h. When descriptors are short it is a detached handle, which holds none and
// supports only ReadAt, FD, Buffered and Release. Each of its reads opens the file through the
// cache, and fails once the segment has been deleted or replaced: the client then fetches again.
func (h *Handle) ForReply() *Handle {
	if h == nil || h.memory != nil || !h.slot.files.above(replyEighths) {
		return h
	}
	detached := &Handle{slot: h.slot}
	detached.refs.Store(1)
	h.Release()
	return detached
}

func (h *Handle) readDetached(p []byte, off int64) (int, error) {
	open, err := h.slot.acquire()
	if err != nil {
		return 0, err
	}
	defer open.Release()
	return open.ReadAt(p, off)
}
