package storage

import (
	"context"
	"errors"
	"time"

	"ottla/controller/image"
	"ottla/internal/feature"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/restore"
	"ottla/protocol"
	"ottla/replica"
)

func journalSecurity(h *feature.Host) journal.Security {
	return journal.Security{Authorizer: h.Authorizer != nil, Listeners: h.Addresses.Secured()}
}

// CheckRestored refuses a directory that a restore has not finished, and settings that do not fit it.
func CheckRestored(h *feature.Host) error {
	return restore.CheckStart(h.FS, h.Dirs[0], h.Static().String(URLKey), journalSecurity(h), safeguards(h))
}

// journalBroker implements journal.Broker.
type journalBroker struct {
	replicas *replica.Manager
	images   feature.Images
}

// Image takes the newer of two. Subscribers such as the replicas see an image before it is published, but
// see none in which only ACLs, users, quotas or producer ids have changed.
func (b journalBroker) Image() *image.Image {
	img := b.images.Image()
	if applied := b.replicas.Newest(); applied != nil && applied.Offset() > img.Offset() {
		return applied
	}
	return img
}

func (b journalBroker) Leadership(p protocol.TopicIDPartition, epoch protocol.LeaderEpoch) (journal.Log, error) {
	l, err := b.replicas.LeaderLog(p.ID, p.Partition, epoch)
	if err != nil {
		return nil, err
	}
	return l, nil
}

func (b journalBroker) DeleteRetention(p protocol.TopicIDPartition) (time.Duration, error) {
	l, _, err := b.replicas.ReplicaLog(p.ID, p.Partition)
	if err != nil {
		return 0, err
	}
	return time.Duration(min(l.Config().DeleteRetentionMs, (24*time.Hour).Milliseconds())) * time.Millisecond, nil
}

// journalAndWatch returns the task that runs the journal, and watches whether its uploads work.
func (s *Parts) journalAndWatch(j *journal.Journal, cluster Cluster) func(context.Context) error {
	watch := newAccessWatch(accessOptions{
		Broker: s.ID, Cluster: cluster, Written: s.Store.Written, Logger: s.Logger,
		Refusing: func() bool { return s.Writer.Status().Error != "" },
		Changed:  s.Member.SetCutOff,
	})
	return func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		watched := make(chan error, 1)
		go func() { watched <- s.Store.whileInUse(ctx, watch.Run) }()
		err := s.Store.runJournal(ctx, j)
		cancel()
		return errors.Join(err, <-watched)
	}
}
