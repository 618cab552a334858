package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"ottla/internal/registry/api"
)

// HTTPConfig says how to reach a registry over HTTP.
type HTTPConfig struct {
	URL     string        // of the registry's root; user:password@ in front of the host logs in
	Token   string        // a bearer token, instead of a user
	TLS     *tls.Config   // nil trusts the system's certificate authorities
	Timeout time.Duration // of one request; 0 means 30 s
}

// errURL does not quote the URL, because the password of a malformed one could be in any part of it.
var errURL = errors.New("the registry's URL must have the form http[s]://[USER:PASSWORD@]HOST[:PORT][/PATH], " +
	"with characters such as / ? # and % percent-encoded in the password")

// OverHTTP returns a client of any registry that has Confluent's API. It follows no redirect, and its
// errors never show the login. It keeps idle connections, so callers should keep the client.
func OverHTTP(config HTTPConfig) (Client, error) {
	root, err := url.Parse(config.URL)
	switch {
	case err != nil, root.Scheme != "http" && root.Scheme != "https", root.Hostname() == "",
		strings.ContainsAny(config.URL, "?#"), strings.Contains(root.Path, "@"), strings.Contains(root.Host, ","):
		return nil, errURL
	case root.User != nil && config.Token != "":
		return nil, errors.New("the registry has both a user and a bearer token; give only one")
	}
	r := &httpRegistry{user: root.User, token: config.Token, client: http.Client{
		Timeout:       cmp.Or(config.Timeout, 30*time.Second),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: config.TLS, MaxResponseHeaderBytes: 64 << 10,
			MaxIdleConnsPerHost: 8, IdleConnTimeout: 15 * time.Second,
		},
	}}
	root.User = nil
	r.root = strings.TrimRight(root.String(), "/")
	return r.send, nil
}

type httpRegistry struct {
	root   string // without the login
	user   *url.Userinfo
	token  string
	client http.Client
}

func (r *httpRegistry) send(ctx context.Context, request api.Request) (api.Response, error) {
	resp, err := r.exchange(ctx, request)
	if err == nil {
		return resp, nil
	}
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = context.DeadlineExceeded // without the wording of net/http
	}
	return api.Response{}, fmt.Errorf("the registry at %s: %w", r.root, err)
}

func (r *httpRegistry) exchange(ctx context.Context, request api.Request) (api.Response, error) {
	req, err := http.NewRequestWithContext(ctx, request.Method, r.root+request.Target, bytes.NewReader(request.Body))
	if err != nil {
		return api.Response{}, err
	}
	req.Header.Set("Accept", api.ContentType+", application/json")
	req.Header.Set("Content-Type", api.ContentType)
	req.Header.Set("Confluent-Accept-Unknown-Properties", "true") // or Confluent's leaves out the GUID
	if r.user != nil {
		password, _ := r.user.Password()
		req.SetBasicAuth(r.user.Username(), password)
	} else if r.token != "" {
		req.Header.Set("Authorization", "Bearer "+r.token)
	}
	resp, err := r.client.Do(req)
	if err != nil {
		return api.Response{}, err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 == 3 {
		return api.Response{}, fmt.Errorf("it redirects (HTTP status %d); give its final URL", resp.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, api.MaxResponseBytes+1))
	if len(body) > api.MaxResponseBytes {
		err = fmt.Errorf("its response has more than %d bytes", api.MaxResponseBytes)
	}
	return api.Response{Status: resp.StatusCode, Body: body}, err
}
