package storage

import (
	"context"
	"sync"
)

// use follows ottla.storage.id, which changes only while there is no tiered topic and no table.
type use struct {
	mu      sync.Mutex
	id      string
	changed chan struct{} // closed at the next change; nil until wanted
}

func (u *use) set(id string) (changed bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if id == u.id {
		return false
	}
	if u.changed != nil {
		close(u.changed)
	}
	u.id, u.changed = id, nil
	return true
}

func (u *use) watch() (id string, changed <-chan struct{}) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.changed == nil {
		u.changed = make(chan struct{})
	}
	return u.id, u.changed
}

// Follow must be called with the ottla.storage.id of each new image. It does not block.
func (s *Store) Follow(id string) {
	if s.use.set(id) {
		s.forgetRefusal()
	}
}

func (s *Store) forgetRefusal() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refusal = nil
}

// whileInUse calls run whenever the cluster has adopted a store, with a context that ends when that
// changes. It returns when ctx ends, or with run's error.
func (s *Store) whileInUse(ctx context.Context, run func(context.Context) error) error {
	return s.forEachID(ctx, func(ctx context.Context, id string) error {
		if id == "" {
			return nil
		}
		return run(ctx)
	})
}

// forEachID calls run for each value of ottla.storage.id, with a context that ends with that value.
func (s *Store) forEachID(ctx context.Context, run func(ctx context.Context, id string) error) error {
	for ctx.Err() == nil {
		id, changed := s.use.watch()
		period, end := context.WithCancel(ctx)
		go func() {
			select {
			case <-changed:
				end()
			case <-period.Done():
			}
		}()
		if err := run(period, id); err != nil {
			end()
			return err
		}
		<-period.Done()
		end()
	}
	return nil
}
