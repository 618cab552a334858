package restore

// This file looks whether the store has the range objects that the restored catalog lists.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/protocol"
)

// maxNamedPartitions is how many partitions with missing objects the objection names.
const maxNamedPartitions = 5

// checkObjects objects to the range objects that are missing or have the wrong size. They stay in the catalog, so
// that they can be put back.
func (p *plan) checkObjects(ctx context.Context) error {
	if p.inspection == journalOnly {
		return nil
	}
	var named []string // the first missing object of each partition
	var objects, offsets int64
	for n := range p.report.Partitions {
		part := &p.report.Partitions[n]
		id := protocol.TopicIDPartition{ID: p.image.Topic(part.Topic).ID, Partition: part.Partition}
		sizes := map[string]int64{}
		for _, info := range p.objects[id] {
			sizes[info.Key] = info.Size
		}
		isListed := func(r object.Range) bool { return sizes[object.Key(id, r.ID, r.Base)] == r.Size() }
		absent := slices.DeleteFunc(slices.Clone(neededRanges(p.entries[id], *part)), isListed)
		if len(absent) == 0 || p.warnIfTrashed(id.ID) {
			continue
		}
		for _, r := range absent {
			part.MissingOffsets += int64(r.Next - max(r.Base, part.Start))
		}
		objects, offsets = objects+int64(len(absent)), offsets+part.MissingOffsets
		first := absent[0]
		named = append(named, fmt.Sprintf("%s-%d at offset %d (%s)", part.Topic, part.Partition,
			max(first.Base, part.Start), object.Key(id, first.ID, first.Base)))
		if p.backup != nil {
			p.backup.lost[id] = append(p.backup.lost[id], absent...)
		}
	}
	if objects == 0 {
		return nil
	}
	p.incomplete = true // a newer catalog may have listed their replacements
	err := fmt.Errorf("range objects are missing or have the wrong size (objects: %d, offsets: %d, partitions: %d), "+
		"so consumers stop at them until they are put back, or deleted with `ottla topic trim`: %s",
		objects, offsets, len(named), strings.Join(named[:min(len(named), maxNamedPartitions)], ", "))
	if p.backup != nil {
		err = p.backup.explain(ctx, fmt.Errorf("%w: %w", archive.ErrDamaged, err))
	}
	p.object(damageFlag, "%v", err)
	return nil
}

// neededRanges returns the objects that have records of a restored partition.
func neededRanges(e catalog.Entry, part Partition) []object.Range {
	ranges := e.Ranges
	if !part.Tiered || part.Start == part.End {
		return nil
	}
	for len(ranges) > 0 && ranges[0].Next <= part.Start {
		ranges = ranges[1:]
	}
	return ranges
}
