package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// renewalRetry is the pause between renewals that fail, or that return credentials close to their expiry.
const renewalRetry = 30 * time.Second

// replaceInterval is the least time between the fetches that refusals cause. A missing permission is a refusal too.
const replaceInterval = 10 * time.Second

// replaceRetry takes its place after a failed fetch. It passes before a request's third attempt, so that the last
// attempt can have new credentials.
const replaceRetry = 2 * firstBackOff

// failurePause is how long requests share the error of a fetch, while there are no credentials to go on with.
const failurePause = 500 * time.Millisecond

// credentialSource holds the credentials of the one source that the operator has named.
type credentialSource struct {
	// These tell an operator where the keys came from.
	accessKeyName, secretKeyName string

	current atomic.Pointer[lease]
	fetch   func(context.Context) (credentials.Value, error) // nil if the credentials never change
	lock    chan struct{}                                    // held during fetch

	// Guarded by lock.
	replacedAt, failedAt time.Time
	failure              error
	replaceFailure       error // of the fetch at replacedAt
}

type lease struct {
	credentials.Value
	renewAt time.Time
}

func newLease(value credentials.Value) *lease {
	return &lease{value, time.Now().Add(max(time.Until(value.Expiration)/2, renewalRetry))}
}

func newCredentialSource(
	c Config, region string, transport *http.Transport, timeout time.Duration,
) (*credentialSource, error) {
	s := &credentialSource{lock: make(chan struct{}, 1)}
	value := credentials.Value{SignerType: credentials.SignatureV4}
	kind, err := c.credentialsKind()
	switch {
	case err != nil:
		return nil, err
	case kind == "static":
		s.accessKeyName, s.secretKeyName = "ottla.storage.access.key", "ottla.storage.secret.key"
		value.AccessKeyID, value.SecretAccessKey = c.AccessKey, c.SecretKey
	case kind == "environment":
		s.accessKeyName, s.secretKeyName = "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"
		value.AccessKeyID, value.SecretAccessKey = os.Getenv(s.accessKeyName), os.Getenv(s.secretKeyName)
		value.SessionToken = os.Getenv("AWS_SESSION_TOKEN")
	default:
		s.accessKeyName = "the role of ottla.storage.credentials=instance"
		s.secretKeyName = s.accessKeyName
		s.fetch = roleFetcher(region, transport, timeout)
		return s, nil
	}
	// A key from a file or a Kubernetes secret often ends with a newline.
	for _, key := range []*string{&value.AccessKeyID, &value.SecretAccessKey, &value.SessionToken} {
		*key = strings.TrimSpace(*key)
	}
	if value.AccessKeyID == "" || value.SecretAccessKey == "" {
		return nil, fmt.Errorf("ottla.storage.credentials=%s needs both %s and %s",
			kind, s.accessKeyName, s.secretKeyName)
	}
	s.current.Store(&lease{Value: value})
	return s, nil
}

// roleFetcher asks the one service that the platform's variables select, and no other if that fails.
func roleFetcher(
	region string, transport *http.Transport, timeout time.Duration,
) func(context.Context) (credentials.Value, error) {
	transport = transport.Clone()
	transport.DisableKeepAlives = true
	provider := &credentials.IAM{Region: region, Client: &http.Client{Transport: transport, Timeout: timeout / 3}}
	var service string
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		service = "STS, for the token in AWS_WEB_IDENTITY_TOKEN_FILE"
		host := amazonHost("sts", cmp.Or(os.Getenv("AWS_REGION"), region))
		provider.Endpoint = cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), "https://"+host)
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		service = "the container credentials service"
		transport.Proxy = nil // the service is local to the host
	default:
		service = "the instance metadata service"
		provider.Endpoint = strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
		transport.Proxy = nil
	}
	return func(ctx context.Context) (credentials.Value, error) {
		value, err := provider.RetrieveWithCredContext(&credentials.CredContext{Context: ctx})
		if urlErr := (*url.Error)(nil); errors.As(err, &urlErr) {
			err = urlErr.Err // the URL may hold a token
		}
		if err == nil && (value.AccessKeyID == "" || value.SecretAccessKey == "") {
			err = errors.New("its answer has no keys")
		}
		if err != nil {
			return value, fmt.Errorf("ottla.storage.credentials=instance got no credentials from %s: %s",
				service, oneLine(err.Error()))
		}
		return value, nil
	}
}

// refresh makes sure that the source has credentials. It renews them halfway to their expiry, and keeps
// using the old ones while they last.
func (s *credentialSource) refresh(ctx context.Context) error {
	old := s.current.Load()
	if s.fetch == nil || old != nil && time.Now().Before(old.renewAt) {
		return nil
	}
	usable := old != nil && (old.Expiration.IsZero() || time.Now().Before(old.Expiration))
	if usable && len(s.lock) > 0 {
		return nil // another request is renewing them
	}
	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	case <-ctx.Done():
		return fmt.Errorf("wait for the credentials of %s: %w", s.accessKeyName, context.Cause(ctx))
	}
	if s.current.Load() != old {
		return nil
	}
	if time.Since(s.failedAt) < failurePause {
		return s.failure
	}
	value, err := s.fetch(ctx)
	switch {
	case err == nil:
		s.current.Store(newLease(value))
	case usable:
		s.current.Store(&lease{old.Value, time.Now().Add(renewalRetry)})
	case errors.Is(ctx.Err(), context.Canceled) && !errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		return context.Cause(ctx)
	default:
		s.failure, s.failedAt = transientError{err}, time.Now()
		return s.failure
	}
	return nil
}

// replace fetches credentials because the store has refused those that a request has used. It returns the refusal,
// as a transient error if there are other credentials to try, or if the fetch has failed.
func (s *credentialSource) replace(ctx context.Context, used *lease, refusal error) error {
	if s.fetch == nil {
		return refusal
	}
	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	case <-ctx.Done():
		return refusal
	}
	unchanged := func() bool {
		current := s.current.Load()
		return current.AccessKeyID == used.AccessKeyID && current.SessionToken == used.SessionToken
	}
	pause := replaceInterval
	if s.replaceFailure != nil {
		pause = replaceRetry
	}
	if unchanged() && time.Since(s.replacedAt) >= pause {
		value, err := s.fetch(ctx)
		if err == nil {
			s.current.Store(newLease(value))
		} else if ctx.Err() != nil { // which says nothing about the service
			return transientError{fmt.Errorf("%w; %w", refusal, err)}
		}
		s.replacedAt, s.replaceFailure = time.Now(), err
	}
	switch {
	case !unchanged():
		return transientError{refusal}
	case s.replaceFailure != nil:
		return transientError{fmt.Errorf("%w; %w", refusal, s.replaceFailure)}
	}
	return refusal
}

// redact removes the secrets from a text that a server wrote.
func (s *credentialSource) redact(text string) string {
	if l := s.current.Load(); l != nil {
		// The access key is no secret, unless the operator has swapped the two keys.
		return hide(text, l.SessionToken, l.SecretAccessKey, l.AccessKeyID)
	}
	return text
}

// forClient returns credentials with which minio-go signs each request with the current keys.
func (s *credentialSource) forClient() *credentials.Credentials { return credentials.New(s) }

// Retrieve implements credentials.Provider.
func (s *credentialSource) Retrieve() (credentials.Value, error) {
	l := s.current.Load()
	if l == nil {
		return credentials.Value{}, errors.New("no credentials have been fetched")
	}
	return l.Value, nil
}

// RetrieveWithCredContext implements credentials.Provider.
func (s *credentialSource) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return s.Retrieve()
}

// IsExpired implements credentials.Provider. It keeps minio-go from caching keys that refresh replaces.
func (s *credentialSource) IsExpired() bool { return s.fetch != nil }
