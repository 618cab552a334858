package storage

import (
	"context"
	"net/url"
	"path/filepath"
	"slices"

	"ottla/group/txn"
	"ottla/internal/base/relay"
	"ottla/internal/base/task"
	"ottla/internal/storage/backup"
	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/journal"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// openBackup opens the continuous backup. It is a part of Open, once the uploader exists.
func (s *Parts) openBackup(j *journal.Journal, transactions *txn.Router) {
	var calls *relay.Relay
	s.backup = backup.New(backup.Options{
		Broker: s.ID, Logger: s.Logger, InLogDirectory: isInside(s.bucket.URL, s.Dirs),
		Archive: archive.Options{Bucket: s.objects, Owner: s.Store, Secret: s.Secret, Security: journalSecurity(s.Host)},
		Image:   journalBroker{s.Replicas, s.Metadata}.Image, CatchUp: s.CatchUp,
		SettingsIn: s.SettingsIn, Safeguards: j.Settings(),
		Replicas: s.Replicas, Transactions: transactions, Entries: s.Tier.Entries, Shared: s.shared,
		Call: func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
			return calls.Call(ctx, to, request)
		},
	})
	calls = s.OpenRelay("backup", relay.Options{Key: peer.KeyBackup, Handle: s.backup.Serve, CallTime: backup.CallTime})
	s.backup.RegisterMetrics(s.Metrics)
	s.backups = task.NewOptional("backup", s.Failure, func(ctx context.Context) error {
		return s.Store.whileInUse(ctx, s.backup.Run)
	})
}

// stopBackup runs while the broker still leads.
func (s *Parts) stopBackup(ctx context.Context) error {
	if s.backups.Started() && s.Failure.Err() == nil {
		s.backup.FlushBeforeStop(ctx)
	}
	return s.backups.Stop()
}

// isInside reports whether a store is a directory within one of dirs.
func isInside(storeURL string, dirs []string) bool {
	store, err := url.Parse(storeURL)
	if err != nil || store.Scheme != "file" {
		return false
	}
	return slices.ContainsFunc(dirs, func(dir string) bool {
		dir, err := filepath.Abs(dir)
		if err != nil {
			return false
		}
		within, err := filepath.Rel(dir, store.Path)
		return err == nil && filepath.IsLocal(within)
	})
}
