package sasl

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"ottla/internal/base/jvm"
	"ottla/protocol/listener/certs"
)

const (
	endpointTimeout  = 5 * time.Second
	maxEndpointBytes = 1 << 20
)

// endpoint is a URL of an identity provider: https, http or file. Only the node's static settings
// can name one, except that the login of a mirror, which needs Alter on the cluster, can name an https URL.
type endpoint struct {
	url       *url.URL
	transport *http.Transport
	store     *certs.Store // nil unless the URL is https
	// timeout bounds a whole request.
	timeout time.Duration
}

// newEndpoint reads a URL setting. As in Kafka, the ssl.* options of the login module configure
// https; without them the JVM's trust store applies, or else the system's certificate authorities.
func newEndpoint(set *settings, name string, module map[string]string) *endpoint {
	u, err := url.Parse(set.text(name))
	if err != nil || u.Scheme != "https" && u.Scheme != "http" && u.Scheme != "file" {
		set.fail("%s must be an https, http or file URL", name)
		return nil
	}
	if allowed, restricted := jvm.Parse(set.JavaOptions)[jvm.AllowedURLs]; restricted && !isListed(u, allowed) {
		set.fail("%s is not among the URLs in -D%s", name, jvm.AllowedURLs)
		return nil
	}
	return openEndpoint(set, name, u, module)
}

// openEndpoint is newEndpoint for a URL that the caller has checked. It returns nil after set.fail.
func openEndpoint(set *settings, name string, u *url.URL, module map[string]string) *endpoint {
	java := jvm.Parse(set.JavaOptions)
	e := &endpoint{url: u, timeout: endpointTimeout}
	e.transport = &http.Transport{Proxy: java.Proxy, DisableKeepAlives: true}
	logger := set.Logger.With("listener", set.Listener, "setting", name)
	if java[u.Scheme+".proxyHost"] != "" {
		if proxy, err := java.Proxy(&http.Request{URL: u}); err == nil && proxy != nil { // a request reports err
			logger.Info("reaching the identity provider through the JVM's proxy", "proxy", proxy.Host)
		}
	}
	if u.Scheme == "https" {
		lookup, err := java.WithTrustStore(func(name string) (string, bool) {
			value, ok := module[name]
			return value, ok
		}, logger)
		if err != nil {
			set.fail("%s: %w", name, err)
			return nil
		}
		e.store, err = certs.NewClient(certs.Options{Name: set.Listener, Lookup: lookup})
		if err != nil {
			set.fail("the ssl options of the OAUTHBEARER login module: %w", err)
			return nil
		}
	}
	return e
}

// RoundTrip verifies the provider's certificate by the rules for the certificates of nodes. They need
// the host, which a redirect may change.
func (e *endpoint) RoundTrip(r *http.Request) (*http.Response, error) {
	transport := e.transport.Clone()
	if e.store != nil {
		transport.TLSClientConfig = e.store.ClientConfig(r.URL.Hostname())
		transport.TLSClientConfig.ServerName = "" // the transport fills it in, also for an https proxy
	}
	return transport.RoundTrip(r)
}

// isListed reports whether a comma-separated list has the URL or "*".
func isListed(u *url.URL, list string) bool {
	for item := range strings.SplitSeq(list, ",") {
		listed, err := url.Parse(strings.TrimSpace(item))
		if err != nil {
			continue
		}
		listed.OmitHost = u.OmitHost // file:/path is file:///path
		if listed.Path == "*" || listed.String() == u.String() {
			return true
		}
	}
	return false
}

// setTimeouts limits the time to connect and the time to wait for the answer.
func (e *endpoint) setTimeouts(connect, read time.Duration) {
	e.transport.DialContext, e.transport.ResponseHeaderTimeout = (&net.Dialer{Timeout: connect}).DialContext, read
	e.transport.TLSHandshakeTimeout, e.timeout = connect, connect+read
}

func checkRedirect(next *http.Request, before []*http.Request) error {
	switch {
	case len(before) >= 5:
		return errors.New("too many redirects")
	case before[0].URL.Scheme == "https" && next.URL.Scheme != "https":
		return errors.New("refusing a redirect from https to http")
	case before[0].Method == http.MethodPost && next.URL.Host != before[0].URL.Host: // no allow list has seen that host
		return errors.New("refusing a redirect to another host: configure that host as the token endpoint")
	}
	return nil
}

func (e *endpoint) isFile() bool { return e.url.Scheme == "file" }

func (e *endpoint) path() string { return cmp.Or(e.url.Path, e.url.Opaque) }

// modified returns when the file was last written. It is zero for HTTP, and for a file that is
// missing, which read reports.
func (e *endpoint) modified() time.Time {
	if !e.isFile() {
		return time.Time{}
	}
	info, err := os.Stat(e.path())
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// post is a form that a client sends, with its id and secret unless they are empty.
type post struct {
	form       url.Values
	id, secret string
}

// read returns the document at the URL. With p it posts a form instead of getting the document.
func (e *endpoint) read(ctx context.Context, p *post) ([]byte, error) {
	if e.isFile() {
		f, err := os.Open(e.path())
		if err != nil {
			return nil, err
		}
		defer f.Close()
		return readBounded(f)
	}
	ctx, cancel := context.WithTimeout(ctx, e.timeout)
	defer cancel()
	method, body := http.MethodGet, ""
	if p != nil {
		method, body = http.MethodPost, p.form.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, method, e.url.String(), strings.NewReader(body))
	if err != nil {
		return nil, e.describe(err)
	}
	req.Header.Set("Accept", "application/json")
	if p != nil {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if p != nil && p.id != "" {
		req.SetBasicAuth(p.id, p.secret)
	}
	resp, err := (&http.Client{Transport: e, CheckRedirect: checkRedirect}).Do(req)
	if err != nil {
		return nil, e.describe(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, e.describe(httpStatus(resp.StatusCode))
	}
	return readBounded(resp.Body)
}

// httpStatus is the error for an answer other than 200 OK.
type httpStatus int

func (s httpStatus) Error() string { return fmt.Sprintf("HTTP status %d", int(s)) }

// describe names the URL without its user and query, which may hold secrets.
func (e *endpoint) describe(err error) error {
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	return fmt.Errorf("%s://%s%s: %w", e.url.Scheme, e.url.Host, e.url.Path, adviseOnTrust(err))
}

// adviseOnTrust adds the remedy to the error for an unknown certificate authority.
func adviseOnTrust(err error) error {
	if _, untrusted := errors.AsType[x509.UnknownAuthorityError](err); untrusted {
		return fmt.Errorf("%w: name its authority in the ssl.truststore.location option of the OAUTHBEARER "+
			"login module, or with -D%s in KAFKA_OPTS", err, jvm.TrustStore)
	}
	return err
}

func readBounded(r io.Reader) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, maxEndpointBytes+1))
	if len(b) > maxEndpointBytes {
		return nil, errors.New("the document is larger than 1 MiB")
	}
	return b, err
}
