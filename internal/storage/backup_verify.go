package storage

// The rehearsal of a restore can take hours, so it outlasts the request that begins it.

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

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
	})
	return r, nil
}
