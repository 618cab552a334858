package console

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/marker"
	"ottla/internal/httpserver"
	"ottla/protocol"
	"ottla/protocol/audit"
)

const (
	clientID       = marker.ConsoleClientID
	requestTimeout = 20 * time.Second
	maxFormBytes   = 4 << 20
	// A byte of a form is also in a string, in a record and in a batch.
	formCopies = 4
	// freeFormBytes of memory count as a part of the connection, so that large forms cannot shut out logins.
	freeFormBytes = 64 << 10
)

// request is one HTTP request, with a Kafka client that lives as long as it and acts as its user.
type request struct {
	ctx     context.Context // ends after the route's timeout or, except for an action, when the browser gives up
	client  *kgo.Client
	adm     *kadm.Client // over client
	brokers []string     // the seeds of its clients
	watch   *admin.Watch // of all clients of the request; nil before serve has made one

	console    *Console
	w          http.ResponseWriter
	http       *http.Request
	query      url.Values
	hops       int // how often handOn has redirected the form
	caller     Caller
	session    bool             // the caller has logged in on the login page
	revoked    func() bool      // reports whether the caller's password or single sign-on has changed since; may be nil
	form       *httpserver.Hold // nil until readForm
	notice     string           // what the previous action did
	problem    *problem         // why this action failed
	incomplete *problem         // why a list lacks entries; see tolerate
	seen       []string         // for seenField
	outcome    outcome          // of this action

	proxyEndsTLS bool // the browser uses HTTPS, although the request has no Origin header that says so
}

func (c *Console) newRequest(w http.ResponseWriter, r *http.Request) *request {
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // the address of a TCP connection always parses
	from = netip.AddrPortFrom(from.Addr().Unmap().WithZone(""), from.Port())
	query, count, _ := strings.Cut(r.URL.RawQuery, hopSuffix)
	r.URL.RawQuery = query
	hops, _ := strconv.Atoi(count) // 0 without a redirect
	return &request{
		ctx: r.Context(), console: c, w: w, http: r, query: r.URL.Query(), hops: hops,
		caller: Caller{Principal: protocol.Anonymous, Address: from},
	}
}

// serve checks who asks, and runs a route's handler with a client of that user.
func (r *request) serve(route route) error {
	if !r.authenticate() {
		return r.answerLoggedOut(route)
	}
	if route.changes && r.console.ReadOnly {
		return errReadOnly
	}
	if err := r.readForm(maxFormBytes); err != nil {
		return err
	}
	if route.changes && r.handOn() {
		return nil
	}
	timeout := requestTimeout
	if route.timeout != 0 {
		timeout = route.timeout
		limitTransfer(r.w, timeout+requestTimeout)
	}
	if route.changes { // the second click of a double click abandons the first request
		r.ctx = r.console.closed
	}
	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	defer cancel()
	select {
	case r.console.requests <- struct{}{}:
		defer func() { <-r.console.requests }()
	case <-ctx.Done():
		return errBusy
	}
	r.brokers = r.console.Cluster.Seeds()
	r.watch = admin.NewWatch(ctx, r.seeds(), nil)
	defer r.watch.Close()
	if route.method == http.MethodGet {
		r.watch.Hurry()
	}
	r.ctx, r.notice = r.watch.Context(), r.takeNotice()
	r.caller.AfterChange = r.notice != "" || route.method == http.MethodPost
	client, err := r.newClient()
	if err != nil {
		return err
	}
	defer func() {
		cancel() // only the client's own context interrupts a handshake with a frozen node
		client.Close()
	}()
	r.client, r.adm = client, kadm.NewClient(client)
	if detour := r.watch.Start(client); detour != "" {
		r.brokers = []string{detour}
		if err := client.UpdateSeedBrokers(detour); err != nil {
			return err
		}
	}
	failure := r.runOnce(route)
	if failure == nil {
		return nil
	}
	r.problem, r.seen = failure, nil
	if route.form != nil && r.observeSubjects() == nil && route.form(r) == nil {
		return nil
	}
	return failure
}

func (r *request) readForm(maxBytes int64) error {
	if r.http.Method != http.MethodPost {
		return nil
	}
	r.form = r.console.forms.Hold(audit.Client{Principal: r.caller.Principal, Address: r.caller.Address}, freeFormBytes)
	body := httpserver.Body{ReadCloser: r.http.Body, Hold: r.form, Copies: formCopies, Limit: maxBytes}
	switch err := body.ParseForm(r.http); {
	case errors.Is(err, httpserver.ErrNoMemory):
		return errBusy
	case err != nil:
		return badInput("The form cannot be read: %v. It may hold at most %s.", err, formatBytes(float64(maxBytes)))
	}
	return nil
}

func (r *request) releaseForm() {
	if r.form != nil {
		r.form.Release()
	}
}

// seeds describes the cluster to the functions of admin that make their own clients.
func (r *request) seeds() admin.Seeds {
	return admin.Seeds{Addresses: r.brokers, Options: []kgo.Opt{
		kgo.ClientID(clientID), kgo.DisableClientMetrics(), kgo.RetryTimeout(3 * time.Second),
		kgo.AlwaysRetryEOF(), // a stale broker hangs up, and the next one may answer
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.Dialer(r.dialer()),
	}}
}

// dialer connects as the request's user. It does not keep the request.
func (r *request) dialer() admin.DialFunc {
	cluster, caller := r.console.Cluster, r.caller
	caller.AfterChange = caller.AfterChange && !r.outage().Stale() // there is nothing to catch up with
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		conn, err := cluster.Dial(ctx, address, caller)
		if op, ok := errors.AsType[*net.OpError](err); err != nil && (!ok || op.Op != "dial") {
			err = &net.OpError{Op: "dial", Net: "tcp", Err: err} // so that the client tries another broker
		}
		return conn, err
	}
}

// newClient returns another client of the user, which the caller closes. It is a groupadmin.ClientFactory.
func (r *request) newClient(extra ...kgo.Opt) (*kgo.Client, error) {
	s := r.seeds()
	if len(s.Addresses) == 0 {
		return nil, errNoBrokers
	}
	own := []kgo.Opt{kgo.SeedBrokers(s.Addresses...), kgo.WithContext(r.ctx), admin.FarTimestamps()}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return r.dialer()(ctx, network, address)
	}
	return kgo.NewClient(slices.Concat(s.Options, own, r.watch.Options(dial), extra)...)
}

// arg returns a parameter of the URL's query, byte for byte.
func (r *request) arg(name string) string { return r.query.Get(name) }

// field returns a field of the posted form, as typed.
func (r *request) field(name string) string { return r.http.PostForm.Get(name) }

// parseInt reads a number that a person has typed into the field with this label. It takes "1,234" too.
func parseInt(label, text string, least, most int64) (int64, error) {
	text = strings.TrimSpace(text)
	n, err := strconv.ParseInt(strings.ReplaceAll(text, ",", ""), 10, 64)
	hasStrayComma := strings.Contains(text, ",") && text != formatCount(n)
	if err != nil || hasStrayComma || n < least || n > most {
		return 0, badInput("%s must be a whole number from %s to %s.", label, formatCount(least), formatCount(most))
	}
	return n, nil
}

// link returns path with a query made of name and value pairs. It leaves out empty values.
func link(path string, pairs ...any) string { return withQuery(path, url.Values{}, pairs) }

func withQuery(path string, query url.Values, pairs []any) string {
	for pair := range slices.Chunk(pairs, 2) {
		name := fmt.Sprint(pair[0])
		if query.Del(name); pair[1] != "" {
			query.Set(name, fmt.Sprint(pair[1]))
		}
	}
	if len(query) == 0 {
		return path
	}
	return path + "?" + query.Encode()
}

// linkWith returns the request's URL with some parameters replaced, or removed by an empty value.
func (r *request) linkWith(pairs ...any) string {
	return withQuery(r.http.URL.Path, r.http.URL.Query(), pairs)
}

// maxNoticeBytes fits a cookie of 4 KiB although escaping can triple the size.
const maxNoticeBytes = 1300

// done ends an action: the browser goes to the page at target, which shows the message once.
func (r *request) done(target, format string, args ...any) error {
	message := fmt.Sprintf(format, args...)
	if len(message) > maxNoticeBytes {
		message = strings.ToValidUTF8(message[:maxNoticeBytes], "") + "…"
	}
	return r.finish(outcome{target: target, notice: message})
}

func (r *request) setNotice(message string) {
	r.setCookie("notice", url.QueryEscape(message), time.Minute)
}

// takeNotice returns the message of done, unless the request is a script's refresh of an open page.
func (r *request) takeNotice() string {
	value := r.cookie("notice")
	if value == "" || r.http.Method != http.MethodGet || r.fromScript() {
		return ""
	}
	r.setCookie("notice", "", -time.Second)
	message, _ := url.QueryUnescape(value) // empty if something else has set the cookie
	return message
}

func (r *request) fromScript() bool { return r.http.Header.Get("X-Console-Script") != "" }

// cookieName includes the port, because browsers share cookies between the ports of a host.
func (r *request) cookieName(kind string) string {
	return "ottla_" + kind + "_" + (&url.URL{Host: r.http.Host}).Port()
}

func (r *request) cookie(kind string) string {
	if c, err := r.http.Cookie(r.cookieName(kind)); err == nil {
		return c.Value
	}
	return ""
}

// setCookie deletes the cookie if lifetime is negative.
func (r *request) setCookie(kind, value string, lifetime time.Duration) {
	proxyEndsTLS := r.proxyEndsTLS || strings.HasPrefix(r.http.Header.Get("Origin"), "https://")
	http.SetCookie(r.w, &http.Cookie{
		Name: r.cookieName(kind), Value: value, Path: "/", MaxAge: int(lifetime.Seconds()),
		HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: r.http.TLS != nil || proxyEndsTLS,
	})
}
