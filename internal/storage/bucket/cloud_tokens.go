package bucket

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// tokenService issues OAuth access tokens. It is either a metadata service, which takes a GET with a header, or a
// token endpoint, which takes a form.
type tokenService struct {
	name   string
	url    string      // of a metadata service
	header http.Header // likewise
	// form returns a token endpoint and its form. It runs for each token, because the files that it reads are rotated.
	form func() (endpoint string, _ url.Values, _ error)
	// tls is optional. It too runs for each token.
	tls func() (*tls.Config, error)
}

// useTokens makes the service the source of the store's credentials. Their SessionToken is the access token.
func (c *cloud) useTokens(config Config, service tokenService) error {
	setting := "ottla.storage.credentials=" + config.Credentials
	if exposed(c.endpoint) {
		return fmt.Errorf("%s would send its tokens unencrypted: use https:// in ottla.storage.endpoint", setting)
	}
	transport := c.transport.Clone()
	transport.DisableKeepAlives = true
	if service.form == nil {
		transport.Proxy = nil // the service is local to the host
	}
	c.credentials = &credentialSource{accessKeyName: setting, secretKeyName: setting, lock: make(chan struct{}, 1)}
	c.credentials.fetch = func(ctx context.Context) (credentials.Value, error) {
		ctx, cancel := context.WithTimeout(ctx, config.StallTimeout/3)
		defer cancel()
		value, err := service.fetch(ctx, transport)
		if err != nil {
			return value, fmt.Errorf("%s got no token from %s: %s", setting, service.name, oneLine(err.Error()))
		}
		return value, nil
	}
	return nil
}

// newRequest returns a request for a token, and the secrets in it.
func (s tokenService) newRequest(ctx context.Context) (_ *http.Request, secrets []string, _ error) {
	if s.form == nil {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url, nil)
		if err == nil {
			request.Header = s.header
		}
		return request, nil, err
	}
	endpoint, form, err := s.form()
	if err != nil {
		return nil, nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, nil, err
	}
	if exposed(request.URL) {
		return nil, nil, errors.New("its address must begin with https://")
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return request, []string{form.Get("client_secret"), form.Get("client_assertion"), form.Get("assertion")}, nil
}

func (s tokenService) fetch(ctx context.Context, transport *http.Transport) (value credentials.Value, _ error) {
	request, secrets, err := s.newRequest(ctx)
	if err != nil {
		return value, err
	}
	if s.tls != nil {
		transport = transport.Clone()
		if transport.TLSClientConfig, err = s.tls(); err != nil {
			return value, err
		}
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return value, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, 64<<10))
	if err != nil {
		return value, err
	}
	if response.StatusCode != http.StatusOK {
		return value, fmt.Errorf("HTTP %d: %s", response.StatusCode, hide(string(body), secrets...))
	}
	var answer struct {
		Token   string      `json:"access_token"`
		Seconds json.Number `json:"expires_in"` // Azure's metadata service puts it in quotes
		EndsAt  json.Number `json:"expires_on"` // Azure's, in Unix seconds
	}
	// The decoder's error could quote the token.
	if json.Unmarshal(body, &answer) != nil || answer.Token == "" {
		return value, errors.New("its answer has no access token")
	}
	if seconds, err := answer.Seconds.Int64(); err == nil {
		value.Expiration = time.Now().Add(time.Duration(seconds) * time.Second)
	}
	// For a token from Azure's cache, expires_in may count from when it was issued.
	if seconds, err := answer.EndsAt.Int64(); err == nil {
		if end := time.Unix(seconds, 0); value.Expiration.IsZero() || end.Before(value.Expiration) {
			value.Expiration = end
		}
	}
	if value.Expiration.IsZero() {
		return value, errors.New("its answer does not say when the token expires")
	}
	value.SessionToken = answer.Token
	return value, nil
}

// hide removes secrets from a text that a server wrote.
func hide(text string, secrets ...string) string {
	for _, secret := range secrets {
		if secret != "" {
			text = strings.NewReplacer(secret, "[hidden]", url.QueryEscape(secret), "[hidden]").Replace(text)
		}
	}
	return text
}

// variable returns an environment variable without the newline that a Kubernetes secret often ends with.
func variable(name string) string { return strings.TrimSpace(os.Getenv(name)) }
