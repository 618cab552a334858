package sweep

// This file times ottla.storage.delete.delay.ms by notes in the store, so that a new sweeper does not begin it again.
// A note proves nothing else: each sweeper deletes only below a floor that it has found itself.

import (
	"context"
	"fmt"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/prefix"
	"ottla/log/batch"
)

// NotePrefix begins the key of every note.
const NotePrefix = "sweep/"

const noteFormat = NotePrefix + "%d-%d-%d"

// note says when a floor was found. All of it is in the key.
type note struct {
	generation prefix.Generation // a restore may repeat storage epochs
	floor      batch.StorageEpoch
	unixMs     int64
}

func (n note) key() string { return fmt.Sprintf(noteFormat, n.generation, n.floor, n.unixMs) }

func (s *Sweeper) beginDelay(ctx context.Context, g prefix.Generation, floor batch.StorageEpoch) error {
	const text = "The key says since when the shared objects below a storage epoch are unused.\n"
	if err := bucket.PutBytes(ctx, s.o.Bucket, note{g, floor, time.Now().UnixMilli()}.key(), []byte(text)); err != nil {
		return fmt.Errorf("begin the delete delay: %w", err)
	}
	return nil
}

// delays is what the notes say.
type delays struct {
	begun, due batch.StorageEpoch // the highest floor that has a note, and the highest whose delay is over
	spent      []string           // the keys of the notes that are of no more use
}

func (s *Sweeper) readNotes(ctx context.Context, g prefix.Generation) (d delays, _ error) {
	var notes []note
	err := bucket.Each(ctx, s.o.Bucket, NotePrefix, func(info bucket.Info) {
		var n note
		switch _, err := fmt.Sscanf(info.Key, noteFormat, &n.generation, &n.floor, &n.unixMs); {
		case err != nil || n.key() != info.Key || n.generation > g:
		case n.generation < g || n.floor > batch.StorageEpoch(s.o.Image().StorageEpoch()): // from another history
			d.spent = append(d.spent, info.Key)
		default:
			notes = append(notes, n)
		}
	})
	if err != nil {
		return d, err
	}
	delay := s.o.Settings().Millis("ottla.storage.delete.delay.ms")
	for _, n := range notes {
		if d.begun = max(d.begun, n.floor); time.Since(time.UnixMilli(n.unixMs)) >= delay {
			d.due = max(d.due, n.floor)
		}
	}
	for _, n := range notes {
		if n.floor < d.due {
			d.spent = append(d.spent, n.key())
		}
	}
	return d, nil
}
