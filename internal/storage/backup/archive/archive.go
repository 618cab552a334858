package archive

// This file finds moments. Nothing in it writes to the store.

import (
	"context"
	"fmt"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

// lateTolerance is how long after the newest moment a time still means that moment.
const lateTolerance = time.Minute

// Archive is the backup as it was when it was opened. It is safe for concurrent use.
type Archive struct {
	bucket bucket.Bucket
	ledger *ledger
	// isUnpublished says that the bucket has no checkpoint of the ledger yet, so a reader must not load another one.
	isUnpublished bool
}

// Open reads the list of moments. A store without a backup gives an empty window.
func Open(ctx context.Context, b bucket.Bucket) (*Archive, error) {
	l, _, err := load(ctx, b, nil)
	if err != nil {
		return nil, err
	}
	return &Archive{bucket: b, ledger: l}, nil
}

// Window describes the moments.
func (a *Archive) Window() Window { return a.ledger.window() }

// Newest returns the latest moment, or ErrNoMoment.
func (a *Archive) Newest(ctx context.Context) (*Moment, error) {
	return a.ByID(ctx, a.Window().NewestID)
}

// At returns the last moment at or before t. Outside the window it returns ErrNoMoment, and names the window.
func (a *Archive) At(ctx context.Context, t time.Time) (*Moment, error) {
	var best stepInfo
	inWindow := false
	for _, s := range a.ledger.steps { // their times are not sorted if a clock has jumped
		if !s.isMoment {
			continue
		}
		inWindow = inWindow || t.Sub(s.time()) <= lateTolerance
		if !s.time().After(t) && s.timeMs >= best.timeMs {
			best = s
		}
	}
	if !best.isMoment || !inWindow {
		return nil, fmt.Errorf("%w: %s is outside its window: %v", ErrNoMoment, formatTime(t), a.Window())
	}
	return a.ByID(ctx, best.id)
}

// Read returns a moment with its metadata: that of At, or the newest for the zero time.
func (a *Archive) Read(ctx context.Context, t time.Time) (m *Moment, _ *journal.Metadata, err error) {
	if t.IsZero() {
		m, err = a.Newest(ctx)
	} else {
		m, err = a.At(ctx, t)
	}
	if err != nil {
		return nil, nil, err
	}
	metadata, err := m.Metadata(ctx)
	return m, metadata, err
}

// ByID returns a moment, or ErrNoMoment.
func (a *Archive) ByID(ctx context.Context, id StepID) (*Moment, error) {
	info, err := a.ledger.moment(id)
	if err != nil {
		return nil, err
	}
	s, err := a.ledger.snapshotAt(ctx, a.bucket, id)
	if err != nil {
		return nil, fmt.Errorf("read the moment %s: %w", formatTime(info.time()), err)
	}
	for p, position := range s.positions {
		if position.Entry != nil {
			position.Entry = a.ledger.objects[p].entryAt(id, position)
			s.positions[p] = position
		}
	}
	return &Moment{
		ID: id, Time: info.time(), Generation: info.generation, Positions: s.positions, Settings: s.settings,
		archive: a, info: info,
	}, nil
}

func (l *ledger) moment(id StepID) (stepInfo, error) {
	if steps := l.upTo(id); len(steps) > 0 && steps[len(steps)-1].isMoment {
		return steps[len(steps)-1], nil
	}
	return stepInfo{}, fmt.Errorf("%w: %v", ErrNoMoment, l.window())
}

// Moment is one consistent state of the cluster. It is safe for concurrent use.
type Moment struct {
	ID         StepID
	Time       time.Time
	Generation prefix.Generation
	Positions  Positions
	Settings   Settings

	archive *Archive
	info    stepInfo
}

// Metadata reads the moment's image.
func (m *Moment) Metadata(ctx context.Context) (*journal.Metadata, error) {
	return m.info.metadata(ctx, m.archive.bucket)
}

func (s stepInfo) metadata(ctx context.Context, b bucket.Bucket) (*journal.Metadata, error) {
	d, err := frame.Read(ctx, b, bucket.Info{Key: s.image.name().key(), Size: s.image.size})
	if err != nil {
		return nil, asDamage(err)
	}
	metadata, err := journal.DecodeMetadata(s.generation, s.image.offset, d)
	return metadata, asDamage(err)
}

// Verify reads the metadata and every batch of the moment, also from range objects, and returns their size.
func (m *Moment) Verify(ctx context.Context) (size int64, _ error) {
	if _, err := m.Metadata(ctx); err != nil {
		return 0, err
	}
	from := map[protocol.TopicIDPartition]protocol.Offset{}
	for p, position := range m.Positions {
		from[p] = position.Start
	}
	err := m.Replay(ctx, from, func(_ protocol.TopicIDPartition, batches []byte) error {
		size += int64(len(batches))
		return nil
	})
	return size, err
}
