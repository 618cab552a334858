package storage

// The rehearsal of a restore can take hours, so it outlasts the request that begins it.

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/restore"
	"ottla/internal/storage/status"
)

const (
	rehearsalPoll = 2 * time.Second  // how long one request waits
	rehearsalIdle = 15 * time.Second // without a request, after which a rehearsal ends
)

// rehearsal is one run of `ottla backup verify`.
type rehearsal struct {
	name  string
	idle  *time.Timer
	bytes atomic.Int64

	done   chan struct{} // closed once the fields below are set
	result *status.BackupVerification
	err    error
}

// verifyBackup implements status.VerifyBackup.
func (s *Service) verifyBackup(ctx context.Context, request status.Request) (*status.BackupVerification, error) {
	r, err := s.joinRehearsal(request)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, rehearsalPoll)
	defer cancel()
	select {
	case <-r.done:
		return r.result, r.err
	case <-ctx.Done():
		return &status.BackupVerification{Bytes: r.bytes.Load()}, nil
	}
}

func (s *Service) joinRehearsal(request status.Request) (*rehearsal, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.rehearsal; r != nil {
		if r.name == request.Probe {
			r.idle.Reset(rehearsalIdle)
			return r, nil
		}
		select {
		case <-r.done:
		default:
			return nil, fmt.Errorf("broker %d is verifying the backup already; an interrupted run ends within %v",
				s.o.Broker, rehearsalIdle)
		}
	}
	ctx, cancel := context.WithCancel(s.ctx)
	r := &rehearsal{name: request.Probe, idle: time.AfterFunc(rehearsalIdle, cancel), done: make(chan struct{})}
	s.rehearsal = r
	s.running.Go(func() {
		defer close(r.done)
		defer cancel()
		r.result, r.err = restore.Verify(ctx, restore.Options{
			Bucket: s.o.Store.Bucket, URL: s.o.Store.url, At: request.At, Secret: s.o.Secret,
			Progress: func(done, _ int64) { r.bytes.Store(done) },
		})
		known := s.o.Backup.Status()
		hadMoments := known != nil && known.Window != nil && known.Window.Moments > 0
		hasBegun := r.bytes.Load() > 0 // a moment can expire while it is read
		isGone := errors.Is(r.err, archive.ErrNoMoment) && request.At.IsZero() && hadMoments && !hasBegun
		switch {
		case isGone || errors.Is(r.err, archive.ErrDamaged):
			r.err = errors.Join(r.err, s.o.Backup.Suspect(ctx, r.err.Error()))
		case r.err == nil && len(r.result.Problems) > 0:
			if err := s.startRepair(ctx, r.result); err != nil {
				r.result.Warnings = append(r.result.Warnings, "the repair has not begun; verify again: "+err.Error())
			}
		}
	})
	return r, nil
}

// startRepair passes the damage on to those who own the objects, so that they report it and write again what they
// can: the backup's coordinator, and the leaders of tiered partitions.
func (s *Service) startRepair(ctx context.Context, v *status.BackupVerification) error {
	errs := []error{s.o.Backup.Suspect(ctx, v.Problems[0])}
	img := s.o.Cluster.Image()
	for _, suspect := range v.Suspects {
		t := img.Topic(suspect.Topic)
		if t == nil || int(suspect.Partition) >= len(t.Partitions) {
			continue // only the backup has it
		}
		errs = append(errs, s.tell(ctx, t.Partitions[suspect.Partition].Leader, suspect))
	}
	return errors.Join(errs...)
}
