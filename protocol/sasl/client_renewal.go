package sasl

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"ottla/internal/base/retry"
)

// renewalPause is the time between the attempts to replace a token that is still valid.
const renewalPause = 10 * time.Second

// tokenCache holds a token from a provider, and replaces it before it expires. A fetch runs in its own
// goroutine, because its timeouts and retries may outlast the login that has started it.
type tokenCache struct {
	request             func(context.Context) ([]byte, error) // one attempt, which returns the provider's answer
	backoff, maxBackoff time.Duration
	schedule            renewalSchedule
	logger              *slog.Logger
	// onDemand leaves the renewal to the next get, for an owner that cannot call close to stop a timer.
	onDemand bool

	ctx     context.Context // ends with close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex
	token    string
	expires  time.Time
	err      error         // of the latest attempt
	fetching chan struct{} // closed when the current fetch is over; nil if there is none
	renewal  *time.Timer   // nil before the first token
}

func newTokenCache(set *settings, request func(context.Context) ([]byte, error)) *tokenCache {
	const retry, refresh = "sasl.login.retry.", "sasl.login.refresh."
	c := &tokenCache{
		request: request, logger: set.Logger.With("listener", set.Listener),
		backoff:    max(set.duration(retry+"backoff.ms", time.Millisecond), time.Millisecond),
		maxBackoff: set.duration(retry+"backoff.max.ms", time.Millisecond),
		schedule: renewalSchedule{
			factor: set.fraction(refresh + "window.factor"), jitter: set.fraction(refresh + "window.jitter"),
			minPeriod: set.duration(refresh+"min.period.seconds", time.Second),
			buffer:    set.duration(refresh+"buffer.seconds", time.Second),
		},
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// get returns the token while it is valid, and otherwise waits for a new one.
func (c *tokenCache) get(ctx context.Context) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.expires) {
		return c.token, nil
	}
	if err := c.ctx.Err(); err != nil {
		return "", err
	}
	fetched := c.startFetch()
	c.mu.Unlock()
	err := waitOn(ctx)(fetched)
	c.mu.Lock()
	if err = cmp.Or(c.err, err); err != nil {
		return "", err
	}
	return c.token, nil
}

// startFetch joins the current fetch or starts one. The caller holds mu, and c.ctx has not ended.
func (c *tokenCache) startFetch() <-chan struct{} {
	if c.fetching == nil {
		c.fetching = make(chan struct{})
		c.running.Go(c.fetch)
	}
	return c.fetching
}

func (c *tokenCache) fetch() {
	token, lifetime, err := c.requestWithRetries()
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.fetching)
	c.fetching, c.err = nil, err
	switch {
	case c.ctx.Err() != nil:
		c.err = c.ctx.Err()
	case err == nil && c.onDemand:
		c.token, c.expires = token, time.Now().Add(min(lifetime, c.schedule.delay(lifetime)))
	case err == nil:
		if c.token, c.expires = token, time.Now().Add(lifetime); lifetime > 0 {
			c.renewAfter(c.schedule.delay(lifetime))
		}
	case time.Now().Before(c.expires):
		c.logger.Warn("cannot renew the token for logins to other nodes: the previous token stays in use",
			"expires", c.expires, "error", err)
		c.renewAfter(renewalPause)
	}
}

// renewAfter replaces the timer. The caller holds mu.
func (c *tokenCache) renewAfter(delay time.Duration) {
	if c.renewal != nil {
		c.renewal.Stop()
	}
	c.renewal = time.AfterFunc(delay, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.ctx.Err() == nil {
			c.startFetch()
		}
	})
}

// requestWithRetries doubles the pause between attempts, and gives up after maxBackoff in all.
func (c *tokenCache) requestWithRetries() (token string, lifetime time.Duration, _ error) {
	deadline := time.Now().Add(c.maxBackoff)
	backoff := retry.Backoff{First: c.backoff}
	for {
		answer, err := c.request(c.ctx)
		if err == nil {
			return parseTokenAnswer(answer)
		}
		c.mu.Lock()
		c.err = err // for a login that cannot wait until the end
		c.mu.Unlock()
		left := time.Until(deadline)
		if left <= 0 || isRefusal(err) || !retry.Sleep(c.ctx, min(backoff.Next(), left)) {
			return "", 0, err
		}
	}
}

// isRefusal reports whether a request has failed in a way that a retry cannot change.
func isRefusal(err error) bool {
	if status, ok := errors.AsType[httpStatus](err); ok {
		return status < http.StatusInternalServerError &&
			status != http.StatusRequestTimeout && status != http.StatusTooManyRequests
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted
}

// forget drops a token that was refused.
func (c *tokenCache) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expires = time.Time{}
}

func (c *tokenCache) close() {
	c.mu.Lock()
	c.cancel()
	if c.renewal != nil {
		c.renewal.Stop()
	}
	c.mu.Unlock()
	c.running.Wait()
}

// parseTokenAnswer takes the lifetime from expires_in or the token's exp claim, whichever ends first.
// It is zero if there is neither.
func parseTokenAnswer(document []byte) (token string, lifetime time.Duration, _ error) {
	var answer, payload claims
	err := json.Unmarshal(document, &answer)
	accessToken, _ := answer["access_token"].(string)
	idToken, _ := answer["id_token"].(string)
	if token = cmp.Or(accessToken, idToken); err != nil || token == "" {
		return "", 0, errors.New("the answer has no access_token")
	}
	seconds, _ := answer["expires_in"].(float64)
	lifetime = time.Duration(min(max(seconds, 0), maxTokenLifetime.Seconds())) * time.Second
	if parts := strings.Split(token, "."); len(parts) == 3 {
		text, err := base64.RawURLEncoding.DecodeString(parts[1])
		if err == nil && json.Unmarshal(text, &payload) == nil {
			expires, _ := payload.time("exp")
			if left := min(time.Until(expires), maxTokenLifetime); left > 0 && (lifetime == 0 || left < lifetime) {
				lifetime = left
			}
		}
	}
	return token, lifetime, nil
}

// renewalSchedule is the sasl.login.refresh.* settings.
type renewalSchedule struct {
	factor, jitter    float64
	minPeriod, buffer time.Duration
}

// delay returns when to replace a new token. As in Kafka, minPeriod and buffer count only if the
// lifetime has room for both.
func (s renewalSchedule) delay(lifetime time.Duration) time.Duration {
	delay := time.Duration(float64(lifetime) * min(s.factor+s.jitter*rand.Float64(), 1))
	if s.minPeriod <= lifetime-s.buffer {
		delay = min(max(delay, s.minPeriod), lifetime-s.buffer)
	}
	return max(delay, time.Second)
}
