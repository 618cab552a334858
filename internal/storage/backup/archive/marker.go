package archive

// This file detects a backup that was deleted whole, by a marker object outside KeyPrefix.

import (
	"context"
	"fmt"
	"time"

	"ottla/internal/storage/frame"
)

// markerPrefix has an object from a backup's first checkpoint until erase removes the backup.
const markerPrefix = "had-backup/"

// begin stores l as the session's first checkpoint, and then the marker. If the store has a marker and had no
// checkpoint, l records that as damage under KeyPrefix.
func (s *Series) begin(ctx context.Context, l *ledger) error {
	marked, err := hasKeys(ctx, s.o.Bucket, markerPrefix)
	if err != nil {
		return err
	}
	if marked && l.head.revision == 0 {
		l.damage[KeyPrefix] = fmt.Sprintf("the whole backup was deleted from the store, with all moments before %s",
			formatTime(time.Now()))
	}
	l.head = head{session: s.session}
	if err := s.checkpoint(ctx, l); err != nil || marked {
		return err
	}
	key := fmt.Sprintf("%s%016x", markerPrefix, s.session.nonce)
	return put(ctx, s.o.Bucket, key, frame.New(key).Finish())
}
