package restore

// This file looks whether the store has the range objects that the restored catalog lists.

import (
	"context"
	"fmt"
	"maps"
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
	absent := map[string]int64{} // the sizes of the needed objects that the listing does not show
	for id, part := range p.partitions {
		needed := map[string]int64{}
		for _, r := range neededRanges(p.entries[id], part) {
			needed[object.Key(id, r.ID, r.Base)] = r.Size()
		}
		for _, info := range p.objects[id] {
			if needed[info.Key] == info.Size {
				delete(needed, info.Key)
			}
		}
		if len(needed) > 0 && !p.warnIfTrashed(id.ID) {
			maps.Copy(absent, needed)
		}
	}
	if len(absent) > 0 {
		p.objectToAbsent(ctx, absent)
	}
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

func (p *plan) objectToAbsent(ctx context.Context, absent map[string]int64) {
	var named []string
	var offsets, partitions int64
	for n := range p.report.Partitions {
		part := &p.report.Partitions[n]
		id := protocol.TopicIDPartition{ID: p.image.Topic(part.Topic).ID, Partition: part.Partition}
		for _, r := range neededRanges(p.entries[id], *part) {
			key, from := object.Key(id, r.ID, r.Base), max(r.Base, part.Start)
			if _, missing := absent[key]; !missing {
				continue
			}
			if part.MissingOffsets == 0 {
				partitions++
				named = append(named, fmt.Sprintf("%s-%d at offset %d (%s)", part.Topic, part.Partition, from, key))
			}
			part.MissingOffsets += int64(r.Next - from)
			if p.backup != nil {
				p.backup.lost[id] = append(p.backup.lost[id], r)
			}
		}
		offsets += part.MissingOffsets
	}
	p.incomplete = true // a newer catalog may have listed their replacements
	err := fmt.Errorf("range objects are missing or have the wrong size (objects: %d, offsets: %d, partitions: %d), "+
		"so consumers stop at them until they are put back, or deleted with `ottla topic trim`: %s",
		len(absent), offsets, partitions, strings.Join(named[:min(len(named), maxNamedPartitions)], ", "))
	if p.backup != nil {
		err = p.backup.explain(ctx, fmt.Errorf("%w: %w", archive.ErrDamaged, err))
	}
	p.object(damageFlag, "%v", err)
}
