package storage

// A cluster adopts a store by recording its id in ottla.storage.id, once all brokers have read that id
// from their own store. That happens before the first tiered topic or table, or by itself if ottla.storage.url or
// log.diskless.enable is set. Until then nothing is written to the store.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/retry"
	"ottla/internal/storage/backup"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Adopt implements handlers.Storage. Where the cluster cannot use a store at all, it leaves the
// refusal to the controller.
func (s *Service) Adopt(validateOnly bool, within time.Duration, done func(summary string, err error)) {
	if s.checkAllowed() != nil {
		done("", nil)
		return
	}
	within = min(within, checkTimeout)
	err := s.start(within, func(ctx context.Context) {
		err := s.adopt(ctx, validateOnly)
		if err == nil {
			done("", nil)
			return
		}
		if errors.Is(err, context.DeadlineExceeded) && !errors.As(err, new(summarizedError)) {
			err = fmt.Errorf("the object store %s gives no answer within %v: %w", s.o.Store.url, within, err)
		}
		s.o.Logger.Warn("the object store cannot be used for tiered topics or tables", "cause", err)
		done(s.summarize(err), err)
	})
	if err != nil {
		done(err.Error(), err)
	}
}

// summarizedError has a summary that says nothing about the store's address.
type summarizedError struct {
	summary string
	detail  error // nil if the summary says it all
}

func summarized(detail error, format string, args ...any) error {
	return summarizedError{fmt.Sprintf(format, args...), detail}
}

func (e summarizedError) Error() string {
	if e.detail == nil {
		return e.summary
	}
	return e.summary + ": " + e.detail.Error()
}

func (e summarizedError) Unwrap() error { return e.detail }

// summarize names the cause of a failed adoption, without endpoints, buckets and paths.
func (s *Service) summarize(err error) string {
	if e, ok := errors.AsType[summarizedError](err); ok {
		return e.summary
	}
	cause := "cannot use the object store"
	switch {
	case errors.As(err, new(restoreAdvice)):
		return restoreSummary
	case errors.Is(err, prefix.ErrForeign):
		return prefix.ErrForeign.Error()
	case errors.Is(err, prefix.ErrLost):
		return prefix.ErrLost.Error()
	case errors.Is(err, errBehind):
		return errBehind.Error()
	case errors.Is(err, errUnanswered):
		return errUnanswered.Error()
	case errors.Is(err, errOldClusterWrites):
		return errOldClusterWrites.Error()
	case errors.Is(err, errWrongStore):
		cause = "does not see the cluster's object store"
	case errors.Is(err, context.DeadlineExceeded):
		cause = "gets no answer from the object store"
	}
	return fmt.Sprintf("broker %d %s; its log and `ottla storage check` have the details", s.o.Broker, cause)
}

func (s *Service) checkAllowed() error {
	if !s.o.Settings().Bool("remote.log.storage.system.enable") {
		return fmt.Errorf("broker %d has remote.log.storage.system.enable=false", s.o.Broker)
	}
	if level := s.o.Cluster.Image().MetadataLevel(); level < record.LevelOfTiering {
		return fmt.Errorf("an object store requires level %d of %s, but the cluster is at level %d; "+
			"upgrade all nodes, then run `ottla cluster finalize`", record.LevelOfTiering, record.Feature, level)
	}
	return nil
}

// adopt writes nothing if validateOnly is set.
func (s *Service) adopt(ctx context.Context, validateOnly bool) error {
	select {
	case s.adopting <- struct{}{}:
		defer func() { <-s.adopting }()
	case <-ctx.Done():
		return fmt.Errorf("an earlier check of %s has not ended: %w", s.o.Store.url, ctx.Err())
	}
	img, store := s.o.Cluster.Image(), s.o.Store
	if img.NeedsStore() {
		_, err := store.Confirm(ctx)
		return err
	}
	if len(img.Brokers()) > 1 && store.o.Default {
		return summarized(nil, "broker %d has no ottla.storage.url, and a cluster of several brokers needs a store "+
			"that they share: start each with the same --storage URL", s.o.Broker)
	}
	id, err := store.repairedID(ctx, img.StorageID())
	if err == nil && id == "" { // a store that has lost its id may still be another cluster's
		_, err = store.keeper.Check(ctx)
	}
	if err == nil && id == "" && !validateOnly {
		var created protocol.ID
		created, err = prefix.EnsureID(ctx, store.raw)
		id = created.String()
	}
	if err != nil {
		return err
	}
	if err := s.compareStores(ctx, img, id); err != nil {
		return err
	}
	own := store.keeper.Confirm
	if validateOnly {
		own = store.keeper.Check
	}
	g, err := own(ctx)
	if err != nil {
		return store.adviseRestore(err)
	}
	if _, err := store.checkMarkers(ctx, g); err != nil {
		return err
	}
	if img.StorageID() == id {
		return store.wrongCopy()
	}
	if validateOnly {
		return nil
	}
	if err := s.o.Cluster.setConfig(ctx, config.StorageID, &id); err != nil {
		return summarized(err, "the controller has not recorded the object store")
	}
	return nil
}

// compareStores returns nil if the stores of all other brokers have the given id.
func (s *Service) compareStores(ctx context.Context, img *image.Image, id string) error {
	for _, b := range img.Brokers() {
		if b.ID == s.o.Broker {
			continue
		}
		if b.Fenced {
			return summarized(nil, "broker %d is down, so it cannot confirm that it sees the object store", b.ID)
		}
		switch resp, err := s.o.Cluster.Ask(ctx, b.ID, status.Request{Op: status.Identify}); {
		case err != nil:
			return summarized(err, "broker %d cannot confirm that it sees the object store", b.ID)
		case resp.StoreID != id:
			return summarized(nil, "brokers %d and %d do not see the same object store: check ottla.storage.url",
				s.o.Broker, b.ID)
		}
	}
	return nil
}

const (
	// adoptionPause separates two attempts of AdoptConfigured, up to maxAdoptionPause.
	adoptionPause, maxAdoptionPause = time.Second, 30 * time.Second
	// adoptionTimeout bounds one attempt, and leaves a recovered cluster the time to watch the old one.
	adoptionTimeout = 2 * checkTimeout
)

// AdoptConfigured is for a broker whose operator has named a store. Until ctx ends, it has the cluster
// adopt that one, unless it has tiered topics or tables. So a cluster can be restored even without them,
// and wrong settings are logged at the start. The default directory counts as named while log.diskless.enable is
// set, because topics that the cluster creates by itself do not pass Adopt.
func (s *Service) AdoptConfigured(ctx context.Context) error {
	return s.o.Store.forEachID(ctx, func(ctx context.Context, current string) error {
		backoff := retry.Backoff{First: adoptionPause, Max: maxAdoptionPause}
		for {
			attempt, cancel := context.WithTimeout(ctx, adoptionTimeout)
			err := s.adoptConfigured(attempt, current)
			cancel()
			if err == nil || ctx.Err() != nil {
				return nil
			}
			if !errors.Is(err, errNotYet) && s.o.Store.refuse(err) {
				s.o.Logger.Warn("the object store is not in use; retrying", "cause", err)
			}
			if !backoff.Wait(ctx) {
				return nil
			}
		}
	})
}

// wantsStore reports whether the settings need a store although no request passes Adopt.
func wantsStore(v config.Values) bool {
	return v.Bool(config.NewTopicsDiskless) || backup.Enabled(v)
}

var errNotYet = errors.New("the metadata is about to change")

// adoptConfigured makes one attempt. current is the newest ottla.storage.id.
func (s *Service) adoptConfigured(ctx context.Context, current string) error {
	if s.o.Store.o.Default && !wantsStore(s.o.Settings()) {
		if current == "" {
			s.o.Store.forgetRefusal() // of an attempt while it was set
		}
		return errNotYet
	}
	if err := s.checkAllowed(); err != nil {
		return err
	}
	img := s.o.Cluster.Image()
	if img.StorageID() != current {
		return errNotYet
	}
	if img.NeedsStore() {
		return nil // the writers report what is wrong
	}
	id, err := s.o.Store.id(ctx)
	switch {
	case err != nil:
		return err
	case id != "" && id == current:
		return nil
	case s.o.Cluster.Image().FirstUnfenced() != s.o.Broker:
		return errNotYet
	}
	return s.adopt(ctx, false)
}
