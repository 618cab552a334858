package storage

// This file answers the questions about the journal for which a broker looks at the store.

import (
	"context"
	"time"

	"ottla/internal/storage/journal"
	"ottla/internal/storage/restore"
	"ottla/internal/storage/status"
)

const (
	// lookTimeout bounds the check before a description. It is below the tools' time limit for that.
	lookTimeout = 2 * time.Second
	// lookMaxAge is how long a check is recent enough for a description.
	lookMaxAge = time.Second
)

// lookThen calls describe after a check of the journal, or at once if none is needed or another one is running. A check
// that fails leaves the time of the last one in the description, beside the store's failure. If the request names a
// topic, a new leader also lists its objects, because some may have been lost while the partition had no leader.
func (s *Service) lookThen(r status.Request, describe func()) {
	recent := time.Since(s.o.Journal.Status().Checked) < lookMaxAge
	unlisted := r.Look && r.Topic != "" && s.o.Tier.HasUnscrubbed()
	if !r.Look || (recent && !unlisted) || s.o.Cluster.Image().StorageID() == "" || !s.looking.CompareAndSwap(false, true) {
		describe()
		return
	}
	finish := func() {
		s.looking.Store(false)
		describe()
	}
	err := s.start(lookTimeout, func(ctx context.Context) {
		if unlisted {
			if err := s.o.Tier.Scrub(ctx, r.Topic); err != nil {
				s.o.Logger.Debug("cannot list the objects of a topic", "topic", r.Topic, "error", err)
			}
		}
		if err := s.o.Journal.Check(ctx); err != nil {
			s.o.Logger.Debug("cannot check the journal", "error", err)
		}
		finish()
	})
	if err != nil {
		finish()
	}
}

// verifyJournal implements status.VerifyJournal.
func (s *Service) verifyJournal(ctx context.Context) (repaired string, _ error) {
	if s.o.Cluster.Image().StorageID() == "" {
		return "", nil
	}
	began := time.Now()
	err := s.o.Journal.Verify(ctx)
	if now := s.o.Journal.Status(); now.Repaired != nil && !now.RepairedAt.Before(began) {
		repaired = now.Repaired.Error()
	}
	return repaired, err
}

// inspect implements status.Inspect.
func (s *Service) inspect(ctx context.Context, rangeObjects bool) (damage []string, _ error) {
	if s.o.Cluster.Image().StorageID() == "" {
		return nil, nil
	}
	g, err := s.o.Store.Generation(ctx)
	if err != nil {
		return nil, err
	}
	return restore.Inspect(ctx, s.o.Store.Bucket, s.o.Store.url, g, rangeObjects)
}

func journalChecks(j journal.Status) status.JournalChecks {
	c := status.JournalChecks{
		Damage: errorText(j.Damage), Repaired: errorText(j.Repaired), RepairedMs: msSince(j.RepairedAt),
	}
	if !j.Checked.IsZero() {
		c.CheckedMs = new(msSince(j.Checked))
	}
	return c
}
