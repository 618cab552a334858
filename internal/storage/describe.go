package storage

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/trash"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/safeguard"
	"ottla/internal/storage/status"
	"ottla/internal/storage/tier"
	"ottla/protocol/config"
)

func (s *Service) describe(topic string) *status.Broker {
	img := s.o.Cluster.Image()
	b := &status.Broker{URL: s.o.Store.url, InUse: img.StorageID() != "", Store: s.o.Store.describe()}
	b.Disabled, b.DefaultDirectory = s.checkAllowed() != nil, s.o.Store.o.Default
	b.DeletionWarning = s.o.Store.o.Config.DeletionWarning()
	b.Backup = s.o.Backup.Status()
	if b.InUse {
		b.Diskless.Writes = s.o.Writer.Status()
		b.Diskless.Reads = s.o.Shared.Status()
		b.Custody = status.Custody{Kept: s.o.Custodian.Status(), CheckError: errorText(s.o.Tier.ScrubError())}
		b.Custody.Retired = s.o.Custodian.CountRetired()
		j := s.o.Journal.Status()
		b.Journal = status.Journal{
			AgeMs: j.Age.Milliseconds(), IntervalMs: s.o.Settings().Int("ottla.storage.journal.interval.ms"),
			Error: errorText(j.Err), LatencyMs: j.Latency.Milliseconds(), OmittedSecrets: j.OmittedSecrets,
			Behind: j.Behind, BehindMs: j.BehindFor.Milliseconds(), JournalChecks: journalChecks(j),
		}
		b.Safeguards = safeguard.InForce(s.o.Journal.Settings(), s.o.Settings())
		b.Garbage, b.Diskless.Sweep = garbage(s.o.Collector.Status()), s.o.Sweeper.Status()
	}
	b.Tables, b.TablePartitions = s.o.Tables.Status(topic)
	b.ClusterTables, b.ForgottenTables = img.TableCount(), s.o.Tables.Forgotten()
	for _, p := range s.o.Tier.Status() {
		if (topic != "" && p.Name.Topic != topic) || trash.IsHiddenName(p.Name.Topic) {
			continue
		}
		b.Partitions = append(b.Partitions, status.Partition{
			Topic: p.Name.Topic, Partition: p.Name.Partition, Held: p.Held, Claimed: p.Claimed,
			TieredEnd: int64(p.End), Objects: p.Objects, RemoteBytes: p.Bytes,
			LogStart:   int64(max(p.LogStart, p.Start)), // a held leader knows only that of the catalog
			LocalStart: int64(p.LocalStart), HighWatermark: int64(p.HighWatermark),
			LagBytes: p.LagBytes, LagMs: p.LagAge.Milliseconds(), Overdue: p.Overdue,
			Wait: string(p.Wait), Error: errorText(p.Err), FailingMs: msSince(p.FailingSince),
			Lost:    status.Offsets{From: int64(p.Lost.From), Next: int64(p.Lost.Next)},
			Damaged: findings(p.Damaged), Diskless: config.Diskless(img.Config(config.Topic, p.Name.Topic)),
		})
	}
	return b
}

func (s *Store) describe() status.Store {
	stats := s.metrics.Stats()
	d := status.Store{
		ElapsedMs: msSince(stats.Since), Requests: map[string]int64{},
		BytesWritten: stats.BytesWritten, BytesRead: stats.BytesRead, Waiting: s.waiting.Load(),
		WroteOtherCopy: s.strayed.Load(),
	}
	for _, op := range []bucket.Op{bucket.OpPut, bucket.OpGet, bucket.OpList, bucket.OpDelete} {
		d.Requests[string(op)] = stats.Total(op)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !stats.FailingSince.IsZero():
		d.Error, d.FailingMs = errorText(stats.LastError), msSince(stats.FailingSince)
		d.OfTable = strings.HasPrefix(stats.LastSubject, "tables/")
	case s.refusal != nil:
		d.Error, d.FailingMs = s.refusal.Error(), msSince(s.refusedSince)
	}
	return d
}

func garbage(s catalog.Status) status.Garbage {
	g := status.Garbage{Spared: s.Sweep.Spared, Error: errorText(s.Sweep.Err)}
	for _, shard := range s.Shards {
		g.Objects += shard.Garbage
		g.Wait, g.Error = cmp.Or(g.Wait, string(shard.Waiting)), cmp.Or(g.Error, errorText(shard.Err))
	}
	return g
}

func flushed(results []tier.FlushResult) (out []status.Flushed) {
	for _, r := range results {
		out = append(out, status.Flushed{
			Topic: r.Name.Topic, Partition: r.Name.Partition, TieredEnd: int64(r.End), LastStable: int64(r.Target),
			HighWatermark: int64(r.HighWatermark), Wait: string(r.Wait), Error: errorText(r.Err),
			TimedOut: errors.Is(r.Err, context.DeadlineExceeded),
		})
	}
	return out
}

func verified(results []tier.VerifyResult) (out []status.Verified) {
	for _, r := range results {
		out = append(out, status.Verified{
			Topic: r.Name.Topic, Partition: r.Name.Partition, Objects: r.Objects, Bytes: r.Bytes,
			Findings: findings(r.Findings), Error: errorText(r.Err),
			Retry: errors.Is(r.Err, context.DeadlineExceeded) || errors.Is(r.Err, kerr.NotLeaderForPartition) ||
				errors.Is(r.Err, kerr.LeaderNotAvailable),
		})
		if r.Paused && r.Err == nil {
			out[len(out)-1].ResumeAt = new(int64(r.Next))
		}
	}
	return out
}

func findings(list []tier.Finding) (out []status.Finding) {
	for _, f := range list {
		out = append(out, status.Finding{Key: f.Key, Base: int64(f.Base), Next: int64(f.Next), Error: errorText(f.Err)})
	}
	return out
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func msSince(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return time.Since(t).Milliseconds()
}

// BackupMayPredate is backup.Backup.MayPredate.
func (s *Service) BackupMayPredate(t time.Time) bool { return s.o.Backup.MayPredate(t) }
