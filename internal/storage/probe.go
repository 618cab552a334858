package storage

// The probes of `ottla storage check` are the objects probes/BROKER-NAME, which hold their own key.

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/base/lazy"
	"ottla/internal/storage/bucket"
)

const probesPrefix = "probes/"

// probeMaxAge is longer than any check.
const probeMaxAge = time.Hour

var probeName = lazy.Regexp(`^[a-zA-Z0-9]{1,64}$`)

func (s *Service) ownProbes() string { return fmt.Sprintf("%s%d-", probesPrefix, s.o.Broker) }

func (s *Service) writeProbe(ctx context.Context, name string) error {
	if !probeName().MatchString(name) {
		return fmt.Errorf("the name of a probe must match %s", probeName())
	}
	if err := s.checkAllowed(); err != nil {
		return err
	}
	// Read first: some stores create a missing bucket on a PUT, so a mistyped name would pass the check.
	if _, err := s.o.Store.id(ctx); err != nil {
		return err
	}
	key := s.ownProbes() + name
	// The asker may take the probe as proof that this broker writes its store. A changed root ends the admission, which
	// the asker's next question shows.
	if err := s.o.Store.followRoot(ctx); err != nil {
		return err
	}
	if err := bucket.PutBytes(ctx, s.o.Store.raw, key, []byte(key)); err != nil {
		return err
	}
	return s.o.Store.followRoot(ctx)
}

func (s *Service) readProbes(ctx context.Context, name string) (brokers []int32, err error) {
	all, err := bucket.ListAll(ctx, s.o.Store.Bucket, probesPrefix)
	if err != nil {
		return nil, err
	}
	for _, o := range all {
		key := o.Key
		if !strings.HasSuffix(key, "-"+name) {
			continue
		}
		content := make([]byte, len(key))
		if err := s.o.Store.Bucket.Get(ctx, key, 0, content); err != nil {
			return nil, err
		}
		broker, _, _ := strings.Cut(strings.TrimPrefix(key, probesPrefix), "-")
		id, err := strconv.ParseInt(broker, 10, 32)
		if err != nil || string(content) != key {
			return nil, fmt.Errorf("the store returns other bytes for %s than were written", key)
		}
		brokers = append(brokers, int32(id))
	}
	slices.Sort(brokers)
	return brokers, nil
}

// deleteProbes deletes the broker's probe of one check, and those that interrupted checks have left. It
// judges their age by the store's clock, and spares the probes of checks that may still run.
func (s *Service) deleteProbes(ctx context.Context, name string) error {
	var all []bucket.Info
	var newest time.Time
	err := s.o.Store.Bucket.List(ctx, s.ownProbes(), func(o bucket.Info) error {
		if all = append(all, o); o.Modified.After(newest) {
			newest = o.Modified
		}
		return nil
	})
	if err != nil {
		return err
	}
	var keys []string
	for _, o := range all {
		// A probe's content is its key.
		isProbe := probeName().MatchString(strings.TrimPrefix(o.Key, s.ownProbes())) && o.Size == int64(len(o.Key))
		if o.Key == s.ownProbes()+name || (isProbe && newest.Sub(o.Modified) > probeMaxAge) {
			keys = append(keys, o.Key)
		}
	}
	return s.o.Store.Bucket.Delete(ctx, keys)
}
