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

// firstTerm returns the term with which a backup begins. One that replaces a deleted backup stays below all of that
// one's terms, so the deleted backup takes over again if the operator puts it back.
func firstTerm(marked bool) int64 {
	if marked {
		return -time.Now().UnixMilli()
	}
	return 1
}

// replacesDeleted reports whether objects that l does not list may belong to a backup that is being put back.
func (l *ledger) replacesDeleted() bool { return l.damage[KeyPrefix] != "" }

// begin stores l as the session's first checkpoint, and then the marker. If the store has a marker and had no
// checkpoint, l records that as damage under KeyPrefix.
func (s *Series) begin(ctx context.Context, l *ledger, marked bool) error {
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
