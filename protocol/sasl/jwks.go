package sasl

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"ottla/internal/base/retry"
)

const (
	jwksSetting = oauthPrefix + "jwks.endpoint.url"
	// minRefetchInterval bounds how often tokens with unknown key ids make the node ask the provider.
	minRefetchInterval = 5 * time.Second
	// filePollInterval is how often a key set in a file is checked for changes.
	filePollInterval = time.Second
	// maxSkippedLogged bounds the log lines about one key set.
	maxSkippedLogged = 20
)

// keySet holds an identity provider's signing keys (JWKS) and keeps them fresh. When a fetch
// fails, the keys of the last good one stay in use.
type keySet struct {
	endpoint            *endpoint
	refresh             time.Duration
	backoff, maxBackoff time.Duration
	listener            string
	logger              *slog.Logger
	metrics             *Metrics

	wanted  chan struct{} // room for one: a login asks for a fetch
	cancel  context.CancelFunc
	running sync.WaitGroup

	// Only the fetching goroutine uses these two.
	logged   []string  // the notes of the last fetch
	modified time.Time // of the file at the last fetch

	mu        sync.Mutex
	keys      []signingKey
	lastAsked time.Time
	fetched   chan struct{} // closed when the fetch that a login asked for is over; nil if there is none
}

func newKeySet(set *settings, module map[string]string) *keySet {
	const prefix, ms = oauthPrefix + "jwks.endpoint.", time.Millisecond
	return &keySet{
		endpoint:   newEndpoint(set, jwksSetting, module),
		refresh:    max(set.duration(prefix+"refresh.ms", ms), time.Second),
		backoff:    max(set.duration(prefix+"retry.backoff.ms", ms), ms),
		maxBackoff: max(set.duration(prefix+"retry.backoff.max.ms", ms), ms),
		listener:   set.Listener, logger: set.Logger, metrics: set.Metrics, wanted: make(chan struct{}, 1),
	}
}

// start fetches the keys, retrying for maxBackoff in all, and then refreshes them until stop.
func (k *keySet) start(ctx context.Context) error {
	deadline := time.Now().Add(k.maxBackoff)
	backoff := retry.Backoff{First: k.backoff}
	for {
		err := k.fetch(ctx)
		if err == nil {
			break
		}
		pause := backoff.Next()
		if k.endpoint.isFile() || time.Until(deadline) < pause || !retry.Sleep(ctx, pause) {
			return fmt.Errorf("cannot load the signing keys from %s: %w", jwksSetting, err)
		}
	}
	ctx, k.cancel = context.WithCancel(context.WithoutCancel(ctx))
	k.running.Go(func() { k.run(ctx) })
	return nil
}

func (k *keySet) stop() {
	if k.cancel != nil { // nil with Options.Offline
		k.cancel()
	}
	k.running.Wait()
}

func (k *keySet) run(ctx context.Context) {
	timer := time.NewTimer(k.refresh)
	defer timer.Stop()
	var poll <-chan time.Time
	if k.endpoint.isFile() {
		poll = time.Tick(filePollInterval)
	}
	failing, backoff := false, retry.Backoff{First: k.backoff, Max: k.maxBackoff}
	for {
		asked := false
		select {
		case <-timer.C:
		case <-poll:
			if k.endpoint.modified().Equal(k.modified) {
				continue
			}
		case <-k.wanted:
			asked = true
		case <-ctx.Done():
			return
		}
		err := k.fetch(ctx)
		if asked {
			k.release()
		}
		switch {
		case err != nil && !failing && ctx.Err() == nil:
			k.logger.Warn("cannot refresh the OAUTHBEARER signing keys: the previous keys stay in use",
				"listener", k.listener, "error", err)
		case err == nil && failing:
			k.logger.Info("refreshed the OAUTHBEARER signing keys again", "listener", k.listener)
		}
		if failing = err != nil; failing {
			timer.Reset(backoff.Next())
		} else {
			timer.Reset(k.refresh)
			backoff.Reset()
		}
	}
}

// release wakes the logins that wait for a fetch.
func (k *keySet) release() {
	k.mu.Lock()
	defer k.mu.Unlock()
	close(k.fetched)
	k.fetched = nil
}

func (k *keySet) fetch(ctx context.Context) error {
	k.modified = k.endpoint.modified()
	document, err := k.endpoint.read(ctx, nil)
	var keys []signingKey
	if err == nil {
		keys, err = parseKeys(document)
	}
	k.metrics.keysFetched(k.listener, err == nil)
	if err != nil {
		return err
	}
	k.logSkipped(keys)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.keys = keys
	return nil
}

// logSkipped names each key that cannot be used, unless the previous fetch has done so.
func (k *keySet) logSkipped(keys []signingKey) {
	var notes []string
	note := func(level slog.Level, message string, attributes ...any) {
		text := fmt.Sprint(message, attributes)
		if notes = append(notes, text); !slices.Contains(k.logged, text) {
			k.logger.With("listener", k.listener).Log(context.Background(), level, message, attributes...)
		}
	}
	for i, key := range keys {
		if key.unusable == nil || len(notes) == maxSkippedLogged {
			continue
		}
		level := slog.LevelWarn
		if errors.Is(key.unusable, errNotForSignatures) {
			level = slog.LevelInfo
		}
		note(level, "skipping a key of the JWKS", "kid", shorten(key.id), "position", i+1, "cause", key.unusable)
	}
	if !slices.ContainsFunc(keys, func(key signingKey) bool { return key.unusable == nil }) {
		note(slog.LevelWarn, "nobody can log in with OAUTHBEARER: the JWKS has no usable signing key")
	}
	k.logged = notes
}

// find returns the keys with this id, or all keys if id is empty. An unknown id may belong to a key
// that the provider has just rotated in, so find then waits for a fetch if one is allowed. If the id
// is still unknown, it returns the keys that have no id.
func (k *keySet) find(id string, wait Wait) ([]signingKey, error) {
	keys, fetched := k.lookUp(id, true)
	if fetched == nil {
		return keys, nil
	}
	if err := wait(fetched); err != nil {
		return nil, err
	}
	keys, _ = k.lookUp(id, false)
	return keys, nil
}

func (k *keySet) lookUp(id string, mayFetch bool) (keys []signingKey, fetched <-chan struct{}) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var unnamed []signingKey
	usable := false
	for _, key := range k.keys {
		switch {
		case id == "" && key.unusable == nil, id != "" && key.id == id:
			keys, usable = append(keys, key), usable || key.unusable == nil
		case key.id == "" && key.unusable == nil:
			unnamed = append(unnamed, key)
		}
	}
	if len(keys) == 0 {
		keys = unnamed
	}
	if usable || !mayFetch {
		return keys, nil
	}
	if now := time.Now(); k.fetched == nil && now.Sub(k.lastAsked) >= minRefetchInterval {
		k.lastAsked, k.fetched = now, make(chan struct{})
		k.wanted <- struct{}{} // it is empty whenever fetched is nil
	}
	return keys, k.fetched
}
