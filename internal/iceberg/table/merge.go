package table

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"ottla/internal/iceberg/datafile"
)

// The limits of one call of Merge. It also begins no new file after it has read twice Policy.FileBytes.
const (
	maxFreshManifests = 64
	maxFreshFiles     = 2048
	maxDueLeaves      = 8 // besides those that get new files
	maxReads          = 512
	maxFailedReads    = 8
)

// A final manifest that has reached one of these sizes is left alone.
const (
	fullManifestFiles = 4096
	fullManifestBytes = 2 << 20
)

// Merged is the uploaded result of Merge, which Next turns into a replace snapshot.
type Merged struct {
	draft draft
	Files []datafile.File // the new ones
}

// Empty reports whether there is nothing to commit.
func (m Merged) Empty() bool { return len(m.draft.removed) == 0 }

// WantsMerge reports whether Merge has work, without a request. Each manifest's name says when it is due, by the
// policy under which it was written.
func (t *Table) WantsMerge(now time.Time) bool {
	wants := func(s PartitionSpec) bool { return t.wantsMerge(s.SpecID, now) }
	return !t.Moved() && slices.ContainsFunc(t.metadata.PartitionSpecs, wants)
}

func (t *Table) wantsMerge(specID int32, now time.Time) bool {
	freshFiles := 0
	for _, m := range t.manifestsOf(specID, kindFresh) {
		if freshFiles += m.files(); freshFiles >= FanIn || m.label.due(now.UnixMilli()) {
			return true
		}
	}
	return slices.ContainsFunc(t.spans(specID), func(s span) bool { return s.due(now.UnixMilli()) })
}

// Merge merges a bounded number of manifests and small files for the given version. It works around files that it
// cannot read, so its result can be committed even if there is an error. A data file that is missing or corrupt stays
// in the table, and is not tried again once that result is committed. Check goes on reporting it.
func (t *Table) Merge(ctx context.Context, version int64, now time.Time, p Policy) (Merged, error) {
	if !t.WantsMerge(now) {
		return Merged{}, nil
	}
	m := &merger{table: t, policy: p, nowMs: now.UnixMilli(), draft: t.newDraft("replace", version, now)}
	specs := t.metadata.PartitionSpecs
	for i := range specs {
		specID := specs[(int(version)+i)%len(specs)].SpecID // they share the limits, so they take turns to be first
		if !t.wantsMerge(specID, now) {
			continue
		}
		if err := m.run(ctx, specID); err != nil {
			datafile.Discard(ctx, t.store.Bucket, m.written)
			return Merged{}, fmt.Errorf("merge files of %s: %w", t.directory, err)
		}
	}
	merged := Merged{m.draft, m.written}
	if len(m.skipped) > 0 {
		return merged, fmt.Errorf("merge files of %s: skipped %d: %w", t.directory, len(m.skipped), m.skipped[0])
	}
	return merged, nil
}

// merger is one call of Merge. Each entry that it takes from a manifest ends in a leaf, final, corrupt or deleted.
type merger struct {
	table  *Table
	policy Policy
	nowMs  int64
	specID int32 // of the manifests that it works on

	draft   draft
	written []datafile.File
	final   []entry
	corrupt []entry
	deleted []entry
	skipped []error // one for each file that could not be read

	reads, failedReads int // of data files
	readBytes          int64
}

func (m *merger) run(ctx context.Context, specID int32) error {
	m.specID, m.final, m.corrupt, m.deleted = specID, nil, nil, nil
	arrivals, err := m.takeFresh(ctx)
	if err != nil {
		return err
	}
	if err := m.updateLeaves(ctx, m.keepSmall(arrivals)); err != nil {
		return err
	}
	if err := m.writeFinal(ctx, kindCorrupt, m.corrupt); err != nil {
		return err
	}
	if err := m.writeFinal(ctx, kindFinal, m.final); err != nil || len(m.deleted) == 0 {
		return err
	}
	return m.table.newManifest(m.specID, label{kind: kindDeleted}, m.deleted...).upload(ctx, &m.draft)
}

// take visits the entries of a manifest and removes it from the table. It skips one that is missing or corrupt.
func (m *merger) take(ctx context.Context, from manifest, visit func(entry)) error {
	switch err := m.table.scan(ctx, from, visit); {
	case Damaged(err):
		m.skipped = append(m.skipped, err)
	case err != nil:
		return err
	default:
		m.draft.removed = append(m.draft.removed, from)
	}
	return nil
}

func (m *merger) takeFresh(ctx context.Context) (entries []entry, err error) {
	for _, fresh := range m.table.manifestsOf(m.specID, kindFresh) {
		if len(m.draft.removed) >= maxFreshManifests || len(entries) >= maxFreshFiles {
			break
		}
		if err := m.take(ctx, fresh, func(e entry) { entries = append(entries, e) }); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// keepSmall returns the entries whose files may be merged, and makes the others final.
func (m *merger) keepSmall(entries []entry) (small []entry) {
	for _, e := range entries {
		if e.File.Size < m.policy.FileBytes/4 {
			small = append(small, e)
		} else {
			m.final = append(m.final, e)
		}
	}
	return small
}

// writeFinal writes a final manifest, which absorbs those of up to twice its size. So an entry is rewritten only when
// its manifest grows by half.
func (m *merger) writeFinal(ctx context.Context, kind rune, entries []entry) error {
	if len(entries) == 0 {
		return nil
	}
	w := m.table.newManifest(m.specID, label{kind: kind}, entries...)
	others := slices.DeleteFunc(m.table.manifestsOf(m.specID, kind), func(other manifest) bool {
		return other.files() >= fullManifestFiles || other.Length >= fullManifestBytes
	})
	slices.SortFunc(others, func(a, b manifest) int { return cmp.Compare(a.files(), b.files()) })
	for _, other := range others {
		if other.files() > 2*w.manifest.files() {
			break
		}
		if err := m.take(ctx, other, w.add); err != nil {
			return err
		}
	}
	return w.upload(ctx, &m.draft)
}
