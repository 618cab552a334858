package log

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"

	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/producer"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// partitionVerifier is the state of Verify in one directory.
type partitionVerifier struct {
	v         *verifier
	tp        protocol.TopicPartition
	dir       string
	listed    bool                 // the manifest has the directory, so that the checkpoints speak of it
	point     protocol.Offset      // recovery point
	floor     protocol.Offset      // a bad batch below is corruption
	known     protocol.LeaderEpoch // the newest in the checkpoint of epochs, NoLeaderEpoch if there is none
	snapshots []protocol.Offset
	open      map[protocol.ProducerID]protocol.Offset // see abortedVerifier
	epochs    epochs
	next      protocol.Offset // behind the last batch; -1 before the first segment
	gaps      int
	pointers  int
	cut       bool // a start ends the log before what comes now
	report    PartitionVerification
}

func (p *partitionVerifier) found(s Severity, file string, position int64, offset protocol.Offset, format string, args ...any) {
	p.report.Findings = append(p.report.Findings,
		Finding{s, path.Join(p.dir, file), position, offset, fmt.Sprintf(format, args...)})
}

func (p *partitionVerifier) verify() error {
	if restarting, err := p.checkRestart(); restarting || err != nil {
		return err
	}
	segs, err := p.segments()
	if err != nil {
		return err
	}
	note, _, err := readStartNote(p.v.fs, p.dir)
	if err != nil {
		return err
	}
	logStart, start, startKnown := p.v.starts.of(p.tp)
	startName := "log start offset"
	if logStart < start {
		startName = "local start offset"
		p.found(Note, "", -1, logStart, "offsets %d to %d are in tiered storage only, and are not checked",
			logStart, start-1)
	}
	p.known = protocol.NoLeaderEpoch
	if entries, err := checkpoint.ReadEpochs(p.v.fs, p.dir); err == nil {
		p.known = (&epochs{entries: entries}).latest()
	}
	for len(segs) > 1 && segs[1].Base() <= start {
		p.found(Note, path.Base(segs[0].Name()), -1, segs[0].Base(),
			"is below the %s %d and will be deleted at the next start", startName, start)
		segs = segs[1:]
	}
	p.report.Segments = len(segs)
	if len(segs) > 0 {
		p.report.Start = max(start, segs[0].Base())
	}
	for i, s := range segs {
		if err := p.segment(s, i+1 == len(segs), segs); err != nil {
			return err
		}
	}
	p.report.End = max(0, p.next)
	if p.report.End < p.point && p.point > logStart {
		p.found(Damage, "", -1, p.report.End, "records up to offset %d were durable, the log ends at %d", p.point, p.report.End)
	}
	if from := max(start, note.local); startKnown && from < p.report.Start && start < p.point {
		p.found(Damage, "", -1, from, "records up to offset %d are missing", p.report.Start)
	}
	if p.gaps > 0 {
		p.found(Note, "", -1, protocol.NoOffset,
			"%d gaps between offsets, which is normal if the topic is or was compacted", p.gaps)
	}
	if p.pointers > 0 {
		p.found(Note, "", -1, protocol.NoOffset,
			"%d batches are pointers to records in the object store, which are not checked", p.pointers)
	}
	return errors.Join(p.checkEpochs(), p.checkSnapshots(), p.checkIdentity(), p.checkKnown())
}

// checkRestart looks for the intent file of a restart, which makes the other files irrelevant.
func (p *partitionVerifier) checkRestart() (restarting bool, err error) {
	b, err := vfs.ReadFile(p.v.fs, path.Join(p.dir, restartName), math.MaxInt32)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	var r restarter
	if _, err := r.parseIntent(b); err != nil {
		p.found(Damage, restartName, -1, protocol.NoOffset, "%v", err)
		return true, nil
	}
	p.report.Start, p.report.End = r.Offset, r.Offset
	p.found(Note, restartName, -1, r.Offset, "the next start replaces the log by an empty one at offset %d", r.Offset)
	return true, nil
}

// segment checks one segment and its indexes.
func (p *partitionVerifier) segment(s *segment.Segment, last bool, segs []*segment.Segment) error {
	name := path.Base(s.Name())
	p.report.Bytes += s.Size()
	if p.cut {
		p.found(Tail, name, 0, s.Base(), "is past the end of the log: the next start deletes its %d bytes", s.Size())
		return nil
	}
	if p.next >= 0 && s.Base() != p.next {
		if s.Base() < p.next {
			err := fmt.Errorf("segment begins at offset %d, expected %d", s.Base(), p.next)
			corrupt := &segment.CorruptionError{Name: s.Name(), Offset: p.next, Err: err}
			p.bad(segment.Extent{From: p.next, Corruption: corrupt}, s)
			return nil
		}
		p.gaps++
	}
	p.next = s.Base()
	var end protocol.Offset
	if !last {
		end = segs[slices.Index(segs, s)+1].Base()
	}
	before := *p
	before.epochs.entries = slices.Clone(p.epochs.entries)
	indexes, aborted := newIndexVerifier(p, s), newAbortedVerifier(p, s)
	err := s.Scrub(segment.ScrubOptions{End: s.Size(), Next: end,
		Bad: func(e segment.Extent) {
			if p.cut {
				return
			}
			p.bad(e, s)
			indexes.stop()
			if !p.cut {
				p.next = max(p.next, e.To)
			}
		},
		Visit: func(position int64, h *batch.Header) error {
			p.visit(position, h, indexes)
			return aborted.batch(position, h)
		},
		Again: func() {
			*p = before
			indexes, aborted = newIndexVerifier(p, s), newAbortedVerifier(p, s)
		}})
	if err != nil {
		return err
	}
	indexes.end()
	if !p.cut {
		aborted.end()
	}
	return nil
}

// visit is told of every sound batch.
func (p *partitionVerifier) visit(position int64, h *batch.Header, indexes *indexVerifier) {
	if p.cut {
		return
	}
	if h.BaseOffset > p.next {
		p.gaps++
	}
	if h.Attributes.Pointer() {
		p.pointers++
	}
	p.report.Batches++
	p.epochs.assign(h.LeaderEpoch, h.BaseOffset)
	p.next = h.NextOffset()
	indexes.batch(position, h)
}

// bad classifies what is no sound batch, as recovery would.
func (p *partitionVerifier) bad(e segment.Extent, s *segment.Segment) {
	name := path.Base(e.Corruption.Name)
	before := e.From == p.floor && e.Corruption.MaybeBefore() && p.known >= 0 && p.epochs.latest() > p.known
	if p.v.report.Clean || e.From < p.floor || before {
		p.found(Damage, name, e.Position, e.From, "%v", e.Corruption.Err)
		return
	}
	p.cut = true
	p.found(Tail, name, e.Position, e.From, "unflushed tail: the next start truncates %d bytes: %v",
		s.Size()-e.Position, e.Corruption.Err)
}

// checkEpochs compares the checkpoint of leader epochs with the batches.
func (p *partitionVerifier) checkEpochs() error {
	entries, err := checkpoint.ReadEpochs(p.v.fs, p.dir)
	if errors.Is(err, checkpoint.ErrMalformed) || errors.Is(err, fs.ErrNotExist) {
		if len(p.epochs.entries) > 0 {
			p.found(Rebuilt, checkpoint.EpochsName, -1, protocol.NoOffset, "%v", err)
		}
		return nil
	}
	if err != nil {
		return err
	}
	in := epochs{entries: entries}
	in.truncateFromEnd(p.report.End)
	in.truncateFromStart(p.report.Start)
	have := p.epochs
	have.truncateFromStart(p.report.Start)
	if !slices.Equal(in.entries, have.entries) {
		p.found(Rebuilt, checkpoint.EpochsName, -1, protocol.NoOffset, "lists the epochs %v, but the log has %v",
			in.entries, have.entries)
	}
	return nil
}

func (p *partitionVerifier) checkSnapshots() error {
	for _, offset := range p.snapshots {
		name := segment.Name(offset, segment.SnapshotSuffix)
		b, err := vfs.ReadFile(p.v.fs, path.Join(p.dir, name), maxSnapshotBytes)
		if err != nil {
			return err
		}
		var state producer.State
		if err := state.Load(b); err != nil {
			p.found(Rebuilt, name, -1, offset, "%v", err)
		} else if offset > p.report.End {
			p.found(Rebuilt, name, -1, offset, "is past the log end offset %d", p.report.End)
		}
	}
	return nil
}

// checkIdentity compares the topic id in the directory with the one in the manifest.
func (p *partitionVerifier) checkIdentity() error {
	id, err := checkpoint.ReadPartition(p.v.fs, p.dir)
	switch {
	case errors.Is(err, checkpoint.ErrMalformed):
		p.found(Damage, checkpoint.PartitionName, -1, protocol.NoOffset, "%v", err)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case err == nil && !p.v.ids[p.tp].IsZero() && p.v.ids[p.tp] != id:
		p.found(Damage, checkpoint.PartitionName, -1, protocol.NoOffset, "topic id %s, but %s has %s", id, checkpoint.ManifestName, p.v.ids[p.tp])
	}
	return nil
}

// checkKnown tells of corruption that an earlier run has found.
func (p *partitionVerifier) checkKnown() error {
	known, err := checkpoint.ReadCorruptRanges(p.v.fs, p.dir)
	if errors.Is(err, checkpoint.ErrMalformed) {
		p.found(Rebuilt, checkpoint.CorruptRangesName, -1, protocol.NoOffset, "%v", err)
		return nil
	}
	for _, d := range known {
		p.found(Note, checkpoint.CorruptRangesName, d.Position, d.From,
			"offsets %d to %d are known to be corrupt and are not served", d.From, d.To-1)
	}
	return err
}
