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

// dueFloor returns the highest floor whose delay is over, and the keys of the notes that are of no more use.
func (s *Sweeper) dueFloor(ctx context.Context, g prefix.Generation) (_ batch.StorageEpoch, spent []string, _ error) {
	var notes []note
	var due note
	delay := s.o.Settings().Millis("ottla.storage.delete.delay.ms")
	err := s.o.Bucket.List(ctx, NotePrefix, func(info bucket.Info) error {
		var n note
		if _, err := fmt.Sscanf(info.Key, noteFormat, &n.generation, &n.floor, &n.unixMs); err != nil {
			return nil // not a note
		}
		notes = append(notes, n)
		if n.generation == g && n.floor > due.floor && time.Since(time.UnixMilli(n.unixMs)) >= delay {
			due = n
		}
		return nil
	})
	if err != nil {
		return 0, nil, fmt.Errorf("list %s: %w", NotePrefix, err)
	}
	for _, n := range notes {
		if n.generation < g || n.generation == g && n.floor < due.floor {
			spent = append(spent, n.key())
		}
	}
	return due.floor, spent, nil
}
