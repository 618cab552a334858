package console

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/console/sso"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/sasl"
)

const (
	fakeIssuer    = "https://idp.example.com"
	tokenLifetime = 5 * time.Minute
)

type object = map[string]any

var base64URL = base64.RawURLEncoding.EncodeToString

// ssoSite is a console and its identity provider, which is on an in-memory network.
type ssoSite struct {
	*Console
	t     *testing.T
	audit bytes.Buffer
	key   ed25519.PrivateKey

	mu           sync.Mutex
	published    ed25519.PublicKey
	down         bool
	claims       object     // replace those of a good ID token
	answer       object     // replaces fields of the token endpoint's answer
	asked        url.Values // the latest authorization request
	refreshToken string     // the only valid one
	requests     map[string]int
}

// withSite runs a test in a bubble.
func withSite(t *testing.T, test func(t *testing.T, s *ssoSite)) {
	synctest.Test(t, func(t *testing.T) {
		s := &ssoSite{t: t, key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), requests: map[string]int{}}
		s.published = s.key.Public().(ed25519.PublicKey)
		provider, err := sasl.Servers{}.IdentityProvider("issuer", fakeIssuer, sasl.Options{
			Logger: slog.New(slog.DiscardHandler),
			Lookup: func(name string) (string, bool) { return "login", name == "sasl.oauthbearer.sub.claim.name" },
		})
		if err != nil {
			t.Fatal(err)
		}
		provider.Client = httptest.NewTestServer(t, http.HandlerFunc(s.provide)).Client()
		s.Console = guardedConsole(Options{
			Users: &anyUser{}, Audit: audit.New(slog.New(slog.NewTextHandler(&s.audit, nil))),
			SSO: sso.New(sso.Options{
				Issuer: fakeIssuer, ClientID: "console", ClientSecret: "canary", IdentityProvider: provider,
			}),
		})
		test(t, s)
	})
}

func (s *ssoSite) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *ssoSite) count(path string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests[path]
}

func (s *ssoSite) encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		s.t.Error(err)
	}
	return b
}

func (s *ssoSite) provide(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests[r.URL.Path]++
	w.Header().Set("Content-Type", "application/json")
	var answer object
	switch {
	case s.down:
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.URL.Path == "/keys":
		answer = object{"keys": []object{{"kty": "OKP", "crv": "Ed25519", "x": base64URL(s.published)}}}
	case r.URL.Path != "/token":
		answer = object{
			"issuer": fakeIssuer, "authorization_endpoint": fakeIssuer + "/auth", "token_endpoint": fakeIssuer + "/token",
			"jwks_uri": fakeIssuer + "/keys", "id_token_signing_alg_values_supported": []string{"EdDSA"},
			"scopes_supported": []string{"openid", "profile", "offline_access"},
		}
	case s.grants(r):
		s.refreshToken = rand.Text()
		answer = object{"access_token": "unused", "refresh_token": s.refreshToken, "id_token": s.idToken()}
		maps.Copy(answer, s.answer)
	default:
		w.WriteHeader(http.StatusBadRequest)
		answer = object{"error": "invalid_grant"}
	}
	if _, err := w.Write(s.encode(answer)); err != nil {
		s.t.Error(err)
	}
}

func (s *ssoSite) grants(r *http.Request) bool {
	if id, secret, _ := r.BasicAuth(); id != "console" || secret != "canary" {
		return false
	}
	if r.FormValue("grant_type") == "refresh_token" {
		return r.FormValue("refresh_token") == s.refreshToken
	}
	challenge := sha256.Sum256([]byte(r.FormValue("code_verifier")))
	return r.FormValue("code") == "good" && base64URL(challenge[:]) == s.asked.Get("code_challenge") &&
		r.FormValue("redirect_uri") == s.asked.Get("redirect_uri")
}

func (s *ssoSite) idToken() string {
	claims := object{
		"iss": fakeIssuer, "aud": "console", "sub": "1", "login": "alice", "groups": []string{"/payments", "search"},
		"nonce": s.asked.Get("nonce"), "exp": time.Now().Add(tokenLifetime).Unix(),
	}
	maps.Copy(claims, s.claims)
	signed := base64URL([]byte(`{"alg":"EdDSA"}`)) + "." + base64URL(s.encode(claims))
	return signed + "." + base64URL(ed25519.Sign(s.key, []byte(signed)))
}

// cookieOf returns the header for the cookie of this kind that a response has set, or "".
func cookieOf(w *httptest.ResponseRecorder, kind string) string {
	for _, c := range w.Result().Cookies() {
		if strings.HasPrefix(c.Name, "ottla_"+kind) && c.MaxAge > 0 {
			return c.Name + "=" + c.Value
		}
	}
	return ""
}

// begin follows the login page's link, and returns the attempt's cookie and the query that the provider gets.
func (s *ssoSite) begin(target string, headers ...string) (cookie string, asked url.Values) {
	s.t.Helper()
	w := exchange(s.Console, "GET "+target, "", headers...)
	query, toProvider := strings.CutPrefix(w.Header().Get("Location"), fakeIssuer+"/auth?")
	asked, err := url.ParseQuery(query)
	if err != nil || !toProvider {
		s.t.Fatalf("status %d, %v, %v\n%s", w.Code, w.Header(), err, w.Body)
	}
	s.change(func() { s.asked = asked })
	return cookieOf(w, "sso"), asked
}

// logIn returns the response to the provider's redirect. pairs replace parameters of that redirect.
func (s *ssoSite) logIn(next string, pairs ...any) *httptest.ResponseRecorder {
	s.t.Helper()
	cookie, asked := s.begin(link(ssoPath, "next", next))
	target := withQuery(asked.Get("redirect_uri"), url.Values{"code": {"good"}, "state": asked["state"]}, pairs)
	return exchange(s.Console, "GET "+target, "", "Cookie", cookie, "Sec-Fetch-Site", "cross-site")
}

// request returns a request with a session's cookie. Its user is anonymous if the session has ended.
func (s *ssoSite) request(cookie string) *request {
	page := httptest.NewRequest(http.MethodGet, "https://localhost:9080/", nil)
	page.Header.Set("Cookie", cookie)
	r := s.newRequest(httptest.NewRecorder(), page)
	if r.authenticate() == (r.caller.Principal == protocol.Anonymous) {
		s.t.Errorf("the verdict does not fit the user %s", r.caller.Principal)
	}
	return r
}

func (s *ssoSite) expectUser(cookie string, want protocol.Principal) {
	s.t.Helper()
	if got := s.request(cookie).caller.Principal; got != want {
		s.t.Errorf("got %s in %q, want %s in %q\n%s", got, got.Groups, want, want.Groups, &s.audit)
	}
}

func (s *ssoSite) aliceIn(names ...string) protocol.Principal {
	groups, err := protocol.NewGroups(names...)
	if err != nil {
		s.t.Error(err)
	}
	return protocol.Principal{Type: "User", Name: "alice", Groups: groups}
}

func TestSingleSignOnGivesTheTokensUserAndGroups(t *testing.T) {
	withSite(t, func(t *testing.T, s *ssoSite) {
		page := exchange(s.Console, "GET "+loginPath+"?next=/console/acls", "").Body.String()
		if !strings.Contains(page, `href="`+link(ssoPath, "next", "/console/acls")) {
			t.Errorf("the login page has no link:\n%s", page)
		}
		for next, want := range map[string]string{
			"/console/topic?name=a%2Fb;c": "/console/topic?name=a%2Fb;c", "": "/", "//other.example/console/": "/",
			"/console/topics?q=" + strings.Repeat("%", maxNextBytes): "/",
		} {
			w := s.logIn(next)
			if got := w.Header().Get("Location"); got != want {
				t.Errorf("next=%s leads to %q\n%s", next, got, &s.audit)
			}
			s.expectUser(cookieOf(w, "session"), s.aliceIn("payments", "search"))
		}
		if s.asked.Get("scope") != "openid profile" || s.asked.Get("code_challenge_method") != "S256" {
			t.Errorf("the provider was asked for %v", s.asked)
		}
	})
}

func TestSingleSignOnRefusesAndAudits(t *testing.T) {
	for name, c := range map[string]struct {
		claims, answer object
		redirect       []any
		audited        string
	}{
		"wrong state":    {redirect: []any{"state", "other", "error", "canary"}, audited: "not the latest"},
		"no state":       {redirect: []any{"state", ""}, audited: "not the latest"},
		"wrong code":     {redirect: []any{"code", "other"}, audited: "invalid_grant"},
		"provider error": {redirect: []any{"error", "access_denied"}, audited: "access_denied"},
		"wrong nonce":    {claims: object{"nonce": "other"}, audited: "nonce"},
		"no nonce":       {claims: object{"nonce": nil}, audited: "nonce"},
		"wrong audience": {claims: object{"aud": "kafka"}, audited: "audience"},
		"wrong issuer":   {claims: object{"iss": "https://other.example.com"}, audited: "different provider"},
		"expired":        {claims: object{"exp": 1}, audited: "expired"},
		"anonymous":      {claims: object{"login": "ANONYMOUS"}, audited: "names no user"},
		"blank name":     {claims: object{"login": " "}, audited: "names no user"},
		"bad group":      {claims: object{"groups": "a\x00b"}, audited: "zero byte"},
		"no ID token":    {answer: object{"id_token": nil}, audited: "no ID token"},
		"wrong key":      {audited: "signature"},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, func(t *testing.T, s *ssoSite) {
				s.claims, s.answer = c.claims, c.answer
				if name == "wrong key" {
					s.key = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize))
				}
				w := s.logIn("", c.redirect...)
				page, log := w.Body.String(), s.audit.String()
				if w.Code != http.StatusUnauthorized || cookieOf(w, "session") != "" || !strings.Contains(log, c.audited) {
					t.Errorf("status %d, %v; the audit log has: %s", w.Code, w.Header(), log)
				}
				if !strings.Contains(page, `action="`+loginPath+`"`) || strings.Contains(page+log, "canary") {
					t.Errorf("%s\n%s", log, page)
				}
			})
		})
	}
}

func TestAResponseNeedsTheCookieOfTheBrowserThatAsked(t *testing.T) {
	withSite(t, func(t *testing.T, s *ssoSite) {
		other, _ := s.begin(ssoPath)
		_, asked := s.begin(ssoPath)
		for _, cookie := range []string{"", other} {
			target := link(callbackPath, "code", "good", "state", asked.Get("state"))
			w := exchange(s.Console, "GET "+target, "", "Cookie", cookie)
			if w.Code != http.StatusUnauthorized || len(w.Result().Cookies()) > 0 || s.count("/token") > 0 {
				t.Errorf("with %q: status %d, %v", cookie, w.Code, w.Header())
			}
		}
	})
}

func TestARefreshDropsARevokedGroup(t *testing.T) {
	withSite(t, func(t *testing.T, s *ssoSite) {
		cookie := cookieOf(s.logIn(""), "session")
		download := s.request(cookie)
		time.Sleep(tokenLifetime)
		if download.revoked() {
			t.Error("a refresh that changes nothing ends a download")
		}
		s.change(func() { s.claims = object{"groups": "search"} })
		time.Sleep(tokenLifetime - time.Second)
		s.expectUser(cookie, s.aliceIn("payments", "search"))
		time.Sleep(time.Second)
		var tabs sync.WaitGroup
		for range 5 {
			tabs.Go(func() { s.expectUser(cookie, s.aliceIn("search")) })
		}
		tabs.Wait()
		if !download.revoked() || s.count("/token") != 3 {
			t.Errorf("download ended: %t, after %d requests for tokens", download.revoked(), s.count("/token"))
		}
		time.Sleep(s.SessionLifetime - 2*tokenLifetime)
		s.expectUser(cookie, protocol.Anonymous)
	})
}

func TestASessionEndsWithItsTokenUnlessThatIsRefreshed(t *testing.T) {
	for audited, spoil := range map[string]func(s *ssoSite){
		"invalid_grant": func(s *ssoSite) { s.refreshToken = "revoked" },
		"503":           func(s *ssoSite) { s.down = true },
		"no ID token":   func(s *ssoSite) { s.answer = object{"id_token": nil} },
		"audience":      func(s *ssoSite) { s.claims = object{"aud": "kafka"} },
		"another user":  func(s *ssoSite) { s.claims = object{"login": "bob"} },
		"names another": func(s *ssoSite) { s.claims = object{"sub": "2"} },
	} {
		withSite(t, func(t *testing.T, s *ssoSite) {
			cookie := cookieOf(s.logIn(""), "session")
			s.change(func() { spoil(s) })
			time.Sleep(tokenLifetime)
			s.expectUser(cookie, protocol.Anonymous)
			if log := s.audit.String(); !strings.Contains(log, audited) || !strings.Contains(log, "user=alice") {
				t.Errorf("the audit log lacks %q: %s", audited, log)
			}
			s.change(func() { s.down, s.claims, s.answer = false, nil, nil })
			time.Sleep(time.Minute)
			s.expectUser(cookie, protocol.Anonymous)
		})
	}
	withSite(t, func(t *testing.T, s *ssoSite) {
		s.answer = object{"refresh_token": ""}
		cookie := cookieOf(s.logIn(""), "session")
		s.expectUser(cookie, s.aliceIn("payments", "search"))
		time.Sleep(tokenLifetime)
		s.expectUser(cookie, protocol.Anonymous)
	})
}

func TestAProviderThatIsDownIsNamedAndPasswordsStillWork(t *testing.T) {
	withSite(t, func(t *testing.T, s *ssoSite) {
		s.down = true
		for range 20 {
			w := exchange(s.Console, "GET "+ssoPath, "")
			if page := w.Body.String(); w.Code != http.StatusBadGateway || !strings.Contains(page, "provider: 503") {
				t.Fatalf("status %d\n%s", w.Code, page)
			}
		}
		if asked := s.count("/.well-known/openid-configuration"); asked != 1 {
			t.Errorf("the provider was asked %d times", asked)
		}
		sessionCookie(t, s.Console, "bob")
		s.change(func() { s.down = false })
		time.Sleep(time.Minute)
		s.expectUser(cookieOf(s.logIn(""), "session"), s.aliceIn("payments", "search"))
	})
}

func TestWrongCodesOfOneAddressReachTheProviderAtABoundedRate(t *testing.T) {
	withSite(t, func(t *testing.T, s *ssoSite) {
		cookie, asked := s.begin(ssoPath)
		target := link(callbackPath, "code", "wrong", "state", asked.Get("state"))
		var callers sync.WaitGroup
		for range 200 {
			callers.Go(func() { exchange(s.Console, "GET "+target, "", "Cookie", cookie) })
		}
		callers.Wait()
		if got := s.count("/token"); got == 0 || got > 50 || len(s.sessions.byHash) > 0 {
			t.Errorf("%d requests for tokens, %d sessions", got, len(s.sessions.byHash))
		}
	})
}

func TestSingleSignOnBehindAProxyThatEndsTLS(t *testing.T) {
	const plain = "http://console.example.com"
	withSite(t, func(t *testing.T, s *ssoSite) {
		for _, path := range []string{ssoPath, callbackPath} {
			if w := exchange(s.Console, "GET "+plain+path, ""); !strings.Contains(w.Body.String(), "not encrypted") {
				t.Errorf("%s over plain HTTP: status %d", path, w.Code)
			}
		}
		s.PlaintextLogin = true
		for header, scheme := range map[[2]string]string{
			{"Referer", "https://console.example.com" + loginPath}: "https", {"X-Forwarded-Proto", "https"}: "https",
			{"Referer", plain + loginPath}: "http", {"Referer", "https://wiki.example.com/"}: "http",
		} {
			cookie, asked := s.begin(plain+ssoPath, header[:]...)
			if got := asked.Get("redirect_uri"); got != fmt.Sprint(scheme, "://console.example.com", callbackPath) {
				t.Errorf("%s: the provider is to redirect to %s", header, got)
			}
			target := link(plain+callbackPath, "code", "good", "state", asked.Get("state"))
			w := exchange(s.Console, "GET "+target, "", "Cookie", cookie)
			for _, c := range w.Result().Cookies() {
				if c.Secure != (scheme == "https") || c.SameSite != http.SameSiteLaxMode || cookieOf(w, "session") == "" {
					t.Errorf("%s: %v", header, w.Header())
				}
			}
		}
	})
}
