package restore

// This file reads the batches of a moment into logs.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"ottla/controller/image"
	"ottla/group"
	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/journal"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// Besides its batches a restored node needs space for their indexes, for each log's small files, and to start.
const (
	indexFraction = 100
	bytesPerLog   = 16 << 10
	reserveBytes  = 64 << 20
)

// download writes the logs of all partitions, from the ends of their entries on, and returns those with an offset.
// The first reading of a restore takes only the internal topics.
func (p *plan) download(ctx context.Context, entries map[protocol.TopicIDPartition]catalog.Entry) (
	map[protocol.TopicIDPartition]*tail, error,
) {
	tails := map[protocol.TopicIDPartition]*tail{}
	var all []*tail
	for topic := range p.image.Topics() {
		for n := range int32(len(topic.Partitions)) {
			id := protocol.TopicIDPartition{ID: topic.ID, Partition: n}
			if t := p.newMomentTail(topic, id, entries[id]); t != nil {
				tails[id], all = t, append(all, t)
			}
		}
	}
	if err := p.measure(ctx, all); err != nil {
		return nil, err
	}
	if p.target == nil && p.inspection == noInspection {
		all = slices.DeleteFunc(all, func(t *tail) bool {
			skipped := !p.image.IsInternal(t.name.Topic)
			if skipped {
				t.end = p.backup.moment.Positions[t.id].End
			}
			return skipped
		})
	}
	if err := p.fill(ctx, all, tails); err != nil {
		return nil, err
	}
	p.objectToTails(all)
	return tails, p.finishTails(all)
}

// finishTails aborts and counts the open transactions, and hands the logs to the target, which may append to them.
func (p *plan) finishTails(all []*tail) error {
	for _, t := range all {
		if t.name.Topic == group.Topic {
			p.report.Aborted += len(t.undecided())
		} else {
			p.report.AbortedPartitions += len(t.undecided())
		}
		if t.log != nil {
			p.target.logs[t.id] = t.log
		}
	}
	return inParallel(all, (*tail).finish)
}

// newMomentTail returns nil if the moment has no offset beyond the entry.
func (p *plan) newMomentTail(topic *image.Topic, id protocol.TopicIDPartition, e catalog.Entry) *tail {
	at := p.backup.moment.Positions[id]
	t := &tail{
		plan: p, id: id, name: protocol.TopicPartition{Topic: topic.Name, Partition: id.Partition},
		entry: e, start: max(e.Start, at.Start), end: max(e.End, at.Start),
	}
	if t.end >= at.End {
		return nil
	}
	if journal.Copies(p.image, topic.Name) {
		p.follow(topic.Name, id)
	}
	return t
}

func nextOffsets(tails []*tail) map[protocol.TopicIDPartition]protocol.Offset {
	next := map[protocol.TopicIDPartition]protocol.Offset{}
	for _, t := range tails {
		next[t.id] = t.end
	}
	return next
}

// measure finds the size of the download, and makes sure that the data directory has the space.
func (p *plan) measure(ctx context.Context, tails []*tail) (err error) {
	p.report.DownloadBytes, err = p.backup.moment.Size(ctx, nextOffsets(tails))
	if err := p.objectToDamage(ctx, err); err != nil || p.inspection != noInspection {
		return err
	}
	dir := p.o.Data
	space, err := p.o.FS.Space(dir)
	for errors.Is(err, fs.ErrNotExist) && dir != path.Dir(dir) {
		dir = path.Dir(dir)
		space, err = p.o.FS.Space(dir)
	}
	if err != nil {
		return fmt.Errorf("find the free space of %s: %w", dir, err)
	}
	needed := p.report.DownloadBytes + p.report.DownloadBytes/indexFraction + int64(len(tails))*bytesPerLog + reserveBytes
	if needed <= space.Free {
		return nil
	}
	if names, err := leftovers(p.o); p.target == nil && (err != nil || len(names) > 0) {
		return err // the second reading looks again, once an interrupted restore's files are gone
	}
	err = fmt.Errorf("the restored node holds every partition and needs %d MiB, but %s has %d MiB free: choose a "+
		"larger disk for --data", needed>>20, dir, space.Free>>20)
	if p.o.DryRun {
		p.warn("%v", err)
		return nil
	}
	return err
}

// objectToDamage makes an objection of the first error about a lost object, and returns any other error. It ends a
// download whose result would be refused.
func (p *plan) objectToDamage(ctx context.Context, err error) error {
	if !errors.Is(err, archive.ErrDamaged) {
		return err
	}
	if !p.incomplete {
		p.incomplete = true
		p.object(damageFlag, "%v", p.backup.explain(ctx, err))
	}
	if p.target != nil {
		return refuse(p.o, p.report)
	}
	return nil
}

// fill reads some of the tails up to the moment. After damage it halves them, so that only those end early whose
// own batches are lost.
func (p *plan) fill(ctx context.Context, some []*tail, byID map[protocol.TopicIDPartition]*tail) error {
	moment := p.backup.moment
	err := moment.Replay(ctx, nextOffsets(some), func(id protocol.TopicIDPartition, batches []byte) error {
		p.advance(int64(len(batches)))
		if err := byID[id].extend(ctx, batches, nil); err != nil {
			return fmt.Errorf("rebuild %s: %w", byID[id].name, err)
		}
		return nil
	})
	if err == nil {
		return inParallel(some, func(t *tail) error { return t.padTo(ctx, moment.Positions[t.id]) })
	}
	if err := p.objectToDamage(ctx, err); err != nil || !p.o.AcceptDamage {
		return err
	}
	if len(some) == 1 {
		t := some[0]
		p.warn("%s ends at offset %d instead of %d", t.name, t.end, moment.Positions[t.id].End)
		return t.ensureBegun(ctx, t.end)
	}
	half := len(some) / 2
	if err := p.fill(ctx, some[:half], byID); err != nil {
		return err
	}
	return p.fill(ctx, some[half:], byID)
}

func (p *plan) advance(bytes int64) {
	p.bytesRead += bytes
	if p.o.Progress != nil && (p.target != nil || p.inspection != noInspection) {
		p.o.Progress(p.bytesRead, p.report.DownloadBytes)
	}
}

// padTo adds an empty batch if compaction has removed the last ones, so that no offset is used twice.
func (t *tail) padTo(ctx context.Context, at archive.Position) error {
	if t.end >= at.End {
		return nil
	}
	padding := log.Padding(at.End-1, at.End, nil)
	batch.Place(padding, at.End-1, t.plan.restoreEpoch(t.id))
	return t.extend(ctx, padding, nil)
}
