package table

import (
	"cmp"
	"context"
	"slices"
	"sort"
)

// A leaf splits above maxLeafFiles, and neighbours join if together they have at most half as many.
const maxLeafFiles = 256

// span is a leaf, or neighbouring leaves that should join.
type span struct {
	leaves   []manifest
	files    int
	arrivals []entry // from fresh manifests
}

func (s span) due(nowMs int64) bool {
	return len(s.leaves) > 1 || len(s.leaves) == 1 && s.leaves[0].label.due(nowMs)
}

// spans returns the leaves in the order of their partitions. A table without leaves has one empty span.
func (t *Table) spans(specID int32) []span {
	leaves := t.manifestsOf(specID, kindLeaf)
	slices.SortStableFunc(leaves, func(a, b manifest) int {
		return cmp.Or(a.first.Compare(b.first), a.last.Compare(b.last))
	})
	spans := []span{{}}
	for i, leaf := range leaves {
		if i > 0 && spans[len(spans)-1].files+leaf.files() > maxLeafFiles/2 {
			spans = append(spans, span{})
		}
		last := &spans[len(spans)-1]
		last.leaves, last.files = append(last.leaves, leaf), last.files+leaf.files()
	}
	return spans
}

// updateLeaves rewrites the leaves that get new files and some that are due, beginning with the latest partitions.
func (m *merger) updateLeaves(ctx context.Context, arrivals []entry) error {
	spans := m.table.spans(m.specID)
	for _, e := range arrivals {
		i := sort.Search(len(spans)-1, func(i int) bool { return spans[i+1].leaves[0].first.Compare(e.partition) > 0 })
		spans[i].arrivals = append(spans[i].arrivals, e)
	}
	dueLeaves := 0
	for _, s := range slices.Backward(spans) {
		if len(s.arrivals) == 0 {
			if !s.due(m.nowMs) || dueLeaves >= maxDueLeaves || m.exhausted() {
				continue
			}
			dueLeaves += len(s.leaves)
		}
		if err := m.updateSpan(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

func (m *merger) updateSpan(ctx context.Context, s span) error {
	entries, removedBefore := s.arrivals, len(m.draft.removed)
	for _, leaf := range s.leaves {
		if err := m.take(ctx, leaf, func(e entry) { entries = append(entries, e) }); err != nil {
			return err
		}
	}
	var remaining []entry
	for _, g := range slices.Backward(groupsOf(m.keepSmall(entries))) {
		files, err := m.mergeGroup(ctx, g)
		if err != nil {
			return err
		}
		remaining = append(remaining, m.keepSmall(files)...)
	}
	taken := m.draft.removed[removedBefore:]
	if len(s.arrivals) == 0 && len(remaining) == len(entries) && len(taken) == 1 &&
		taken[0].label == m.labelOf(remaining) { // no progress, which is not worth a snapshot
		m.draft.removed = m.draft.removed[:removedBefore]
		return nil
	}
	slices.SortStableFunc(remaining, func(a, b entry) int { return a.partition.Compare(b.partition) })
	return m.writeLeaves(ctx, remaining)
}

// writeLeaves takes entries in the order of their partitions.
func (m *merger) writeLeaves(ctx context.Context, entries []entry) error {
	if len(entries) == 0 {
		return nil
	}
	if len(entries) <= maxLeafFiles {
		return m.table.newManifest(m.specID, m.labelOf(entries), entries...).upload(ctx, &m.draft)
	}
	at := splitPoint(entries)
	if err := m.writeLeaves(ctx, entries[:at]); err != nil {
		return err
	}
	return m.writeLeaves(ctx, entries[at:])
}

// splitPoint returns the boundary between partitions that is nearest to the middle, or the middle if there is none.
func splitPoint(entries []entry) int {
	middle := len(entries) / 2
	for distance := range middle + 1 {
		for _, i := range []int{middle - distance, middle + distance} {
			if i > 0 && i < len(entries) && entries[i-1].partition != entries[i].partition {
				return i
			}
		}
	}
	return middle
}

func (m *merger) labelOf(entries []entry) label {
	l := label{kind: kindLeaf}
	for _, g := range groupsOf(entries) {
		if len(g.pick(false, m.policy)) > 0 {
			l.plan(1, g.schemaID) // at once, whatever the clock says
		} else if len(g.pick(true, m.policy)) > 0 {
			l.plan(g.quietAtMs, g.schemaID)
		}
	}
	return l
}
