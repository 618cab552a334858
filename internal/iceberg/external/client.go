package external

// This file is the HTTP client: settings, login, and one bounded request.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/iceberg/table"
	"ottla/internal/storage/bucket"
	"ottla/protocol/config"
)

const (
	requestTimeout   = 30 * time.Second
	maxResponseBytes = 32 << 20
	maxMessageRunes  = 400
	// sessionLifetime bounds the age of the prefix and of a token that the catalog has issued.
	sessionLifetime = 10 * time.Minute
	// statusTokenExpired is the REST specification's alternative to 401.
	statusTokenExpired = 419
)

// Config holds the settings ottla.iceberg.catalog.*.
type Config struct {
	URL         string // without /v1
	Warehouse   string
	Token       string // a bearer token
	Credential  string // ID:SECRET, for OAuth's client credentials grant
	Scope       string // of that grant
	OAuthURL    string // its endpoint; empty for the catalog's own
	SigningName string // the AWS service, for a URL that does not name it

	Store bucket.Config // has the credentials for AWS, and the Dial of all connections
	Files table.Store   // takes the first metadata file of a copy
}

// ConfigOf reads the broker's settings.
func ConfigOf(v config.Values, store bucket.Config) Config {
	return Config{
		URL: v.String("ottla.iceberg.catalog.url"), Warehouse: v.String("ottla.iceberg.catalog.warehouse"),
		Token: v.String("ottla.iceberg.catalog.token"), Credential: v.String("ottla.iceberg.catalog.credential"),
		Scope: v.String("ottla.iceberg.catalog.oauth.scope"), OAuthURL: v.String("ottla.iceberg.catalog.oauth.url"),
		SigningName: v.String("ottla.iceberg.catalog.signing.name"), Store: store,
	}
}

// Wanted reports whether any setting is set, so that New refuses those that lack a URL.
func (c Config) Wanted() bool {
	return cmp.Or(c.URL, c.Warehouse, c.Token, c.Credential, c.Scope, c.OAuthURL, c.SigningName) != ""
}

// Catalog is a client of one REST catalog. It is safe for concurrent use.
type Catalog struct {
	config                 Config
	root                   string // the URL up to and including /v1
	clientID, clientSecret string
	transport              *http.Transport // used without an http.Client, so no redirect is followed
	signer                 *bucket.Signer  // nil unless the catalog is at AWS
	session                atomic.Pointer[session]
	registerErrors         sync.Map // why the catalog has refused to register a copy, by our table's UUID
}

// session is the result of a login. Only its maps change once it is shared.
type session struct {
	token   string
	prefix  string // empty, or with a leading slash
	renewAt time.Time

	locationAnswers sync.Map // see locate
	protected       sync.Map // the UUIDs of copies; see protect
}

// New checks the settings. It sends no request.
func New(c Config) (*Catalog, error) {
	const form = "http[s]://HOST[:PORT][/PATH], without user or query" // no URL is quoted: it may hold a password
	id, secret, _ := strings.Cut(c.Credential, ":")
	switch {
	case c.URL == "":
		return nil, errors.New("the other ottla.iceberg.catalog.* settings need ottla.iceberg.catalog.url")
	case !isPlainURL(c.URL):
		return nil, errors.New("ottla.iceberg.catalog.url must be " + form)
	case c.OAuthURL != "" && !isPlainURL(c.OAuthURL):
		return nil, errors.New("ottla.iceberg.catalog.oauth.url must be " + form)
	case c.Credential == "" && (c.Scope != "" || c.OAuthURL != ""):
		return nil, errors.New("the ottla.iceberg.catalog.oauth.* settings need ottla.iceberg.catalog.credential")
	case c.Token != "" && c.Credential != "":
		return nil, errors.New("set either ottla.iceberg.catalog.token or ottla.iceberg.catalog.credential, not both")
	case c.Credential != "" && (id == "" || secret == ""):
		return nil, errors.New("ottla.iceberg.catalog.credential must be CLIENT_ID:CLIENT_SECRET")
	}
	transport := &http.Transport{
		DialContext: c.Store.Dial, TLSHandshakeTimeout: requestTimeout, IdleConnTimeout: 30 * time.Second,
		MaxResponseHeaderBytes: 64 << 10,
	}
	if c.Store.Dial == nil {
		transport.Proxy = http.ProxyFromEnvironment
		transport.DialContext = (&net.Dialer{Timeout: requestTimeout}).DialContext
	}
	catalog := &Catalog{
		config: c, root: strings.TrimSuffix(strings.TrimRight(c.URL, "/"), "/v1") + "/v1",
		clientID: id, clientSecret: secret, transport: transport,
	}
	if err := catalog.setUpSigning(); err != nil {
		return nil, err
	}
	return catalog, nil
}

func isPlainURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" && u.User == nil &&
		!strings.ContainsAny(text, "?#")
}

// Close closes the idle connections.
func (c *Catalog) Close() { c.transport.CloseIdleConnections() }

// call sends a request to a path below the catalog's prefix. It logs in again once if an earlier token is refused.
func (c *Catalog) call(ctx context.Context, method, path string, in, out any) error {
	if s := c.session.Load(); s != nil && time.Now().Before(s.renewAt) {
		err := c.send(ctx, s.token, method, c.root+s.prefix+path, in, out)
		if status := statusOf(err); status != http.StatusUnauthorized && status != statusTokenExpired {
			return err
		}
	}
	s, err := c.login(ctx)
	if err != nil {
		return errors.New(err.Error()) // without the status, or a 404 would pass for a missing table
	}
	c.session.Store(s)
	return c.send(ctx, s.token, method, c.root+s.prefix+path, in, out)
}

func (c *Catalog) login(ctx context.Context) (*session, error) {
	s := &session{token: c.config.Token, renewAt: time.Now().Add(sessionLifetime)}
	if c.clientID != "" {
		if err := c.fetchToken(ctx, s); err != nil {
			return nil, fmt.Errorf("log in with ottla.iceberg.catalog.credential: %w", err)
		}
	}
	path := "/config"
	if c.config.Warehouse != "" {
		path += "?warehouse=" + url.QueryEscape(c.config.Warehouse)
	}
	// An override of the URI is ignored: the token goes only to the configured host.
	var settings struct{ Defaults, Overrides struct{ Prefix string } }
	if err := c.send(ctx, s.token, http.MethodGet, c.root+path, nil, &settings); err != nil {
		return nil, fmt.Errorf("get the catalog's configuration (check ottla.iceberg.catalog.*): %w", err)
	}
	if prefix := strings.Trim(cmp.Or(settings.Overrides.Prefix, settings.Defaults.Prefix), "/"); prefix != "" {
		s.prefix = "/" + prefix // catalogs send it escaped
	}
	return s, nil
}

func (c *Catalog) fetchToken(ctx context.Context, s *session) error {
	form := url.Values{
		"grant_type": {"client_credentials"}, "scope": {cmp.Or(c.config.Scope, "catalog")},
		"client_id": {c.clientID}, "client_secret": {c.clientSecret},
	}
	var grant struct {
		Token   string  `json:"access_token"`
		Seconds float64 `json:"expires_in"`
	}
	endpoint := cmp.Or(c.config.OAuthURL, c.root+"/oauth/tokens")
	if err := c.send(ctx, "", http.MethodPost, endpoint, form, &grant); err != nil {
		return err
	}
	if s.token = grant.Token; s.token == "" {
		return errors.New("the response has no access token")
	}
	if half := grant.Seconds / 2; half > 0 && half < sessionLifetime.Seconds() {
		s.renewAt = time.Now().Add(time.Duration(half * float64(time.Second)))
	}
	return nil
}

// send makes one request. in is nil, a form, or a value for JSON. out may be nil.
func (c *Catalog) send(ctx context.Context, token, method, address string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := c.newRequest(ctx, method, address, in)
	if err != nil {
		return err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("no answer from %s: %w", req.URL.Host, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes+1))
	switch {
	case err != nil:
		return fmt.Errorf("read the response: %w", err)
	case len(body) > maxResponseBytes:
		return fmt.Errorf("the response is larger than %d MiB", maxResponseBytes>>20)
	case resp.StatusCode/100 == 3:
		return fmt.Errorf("%s answers with a redirect; use the final address in ottla.iceberg.catalog.*", req.URL.Host)
	case resp.StatusCode/100 != 2:
		awsToken := req.Header.Get("X-Amz-Security-Token") // AWS quotes a request whose signature it refuses
		return &refusal{resp.StatusCode, redact(messageOf(body), token, c.clientSecret, awsToken)}
	case out == nil:
		return nil
	}
	if err := json.Unmarshal(body, out); err != nil {
		return fmt.Errorf("the response is not that of an Iceberg REST catalog: %w", err)
	}
	return nil
}

func (c *Catalog) newRequest(ctx context.Context, method, address string, in any) (req *http.Request, err error) {
	var body []byte
	contentType := "application/json"
	if form, ok := in.(url.Values); ok {
		body, contentType = []byte(form.Encode()), "application/x-www-form-urlencoded"
	} else if in != nil {
		if body, err = json.Marshal(in); err != nil {
			return nil, err
		}
	}
	if req, err = http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body)); err != nil {
		return nil, err
	}
	req.Header = http.Header{"Content-Type": {contentType}, "Accept": {"application/json"}, "User-Agent": {"ottla"}}
	if c.signer != nil {
		err = c.signer.Sign(req, body)
	}
	return req, err
}

// refusal is a response with an error status.
type refusal struct {
	status  int
	message string
}

func (r *refusal) Error() string {
	return fmt.Sprintf("status %d: %.*q", r.status, maxMessageRunes, cmp.Or(r.message, http.StatusText(r.status)))
}

// statusOf returns the status of a refusal, or 0.
func statusOf(err error) int {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.status
	}
	return 0
}

// messageOf returns the text of an error of Iceberg, AWS or OAuth. Any other body may be a dump of the request.
func messageOf(body []byte) string {
	var iceberg struct {
		Error   struct{ Message string }
		Message string // from AWS
	}
	if json.Unmarshal(body, &iceberg) == nil {
		return cmp.Or(iceberg.Error.Message, iceberg.Message)
	}
	var oauth struct {
		Error       string
		Description string `json:"error_description"`
	}
	if json.Unmarshal(body, &oauth) == nil {
		return cmp.Or(oauth.Description, oauth.Error)
	}
	return ""
}

func redact(message string, secrets ...string) string {
	for _, secret := range secrets {
		if secret != "" {
			message = strings.NewReplacer(secret, "[hidden]", url.QueryEscape(secret), "[hidden]").Replace(message)
		}
	}
	return message
}
