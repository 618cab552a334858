package sasl

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"math/big"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"ottla/internal/base/jvm"
)

var settingPrefixes = []string{"", "listener.name.out.", "listener.name.out.oauthbearer."}

func prefixed(prefix string, lines ...string) (out []string) {
	for _, line := range lines {
		out = append(out, prefix+line)
	}
	return out
}

func TestEachValidatorSettingChangesTheVerdictWithEachPrefix(t *testing.T) {
	p, other := newProvider(t), newProvider(t)
	for _, c := range []struct {
		lines    []string
		claims   jwk
		accepted bool // with the lines; without them the verdict is the opposite
	}{
		{[]string{"jwks.endpoint.url=file:" + other.path}, nil, false},
		{[]string{"expected.audience=web"}, nil, false},
		{[]string{"expected.issuer=you"}, nil, false},
		{[]string{"expected.audience=", "allow.unverified.audience=true"}, jwk{"aud": "web"}, true},
		{[]string{"expected.issuer=", "allow.unverified.issuer=true"}, jwk{"iss": "you"}, true},
		{[]string{"sub.claim.name=email"}, jwk{"sub": nil, "email": "a@b"}, true},
		{[]string{"clock.skew.seconds=86400"}, jwk{"exp": time.Now().Unix() - 3600}, true},
	} {
		token := signedToken(jose.ES256, p.key, c.claims)
		accepts := func(lines []string) bool {
			all := Servers{serverOf(t, optionsOf(append(p.settings(), lines...)...))}
			return causeOf(all.CheckToken(t.Context(), token, somewhere)) == ""
		}
		for _, prefix := range settingPrefixes {
			lines := prefixed(prefix+oauthPrefix, c.lines...)
			if accepts(nil) == c.accepted || accepts(lines) != c.accepted {
				t.Errorf("%q has no effect", lines)
			}
		}
	}
}

func TestTheRefreshSettingsTimeTheFetchesWithEachPrefix(t *testing.T) {
	for _, prefix := range settingPrefixes {
		synctest.Test(t, func(t *testing.T) {
			p := newProvider(t)
			all := Servers{serverOf(t, optionsOf(append(p.settings(), prefixed(prefix+oauthPrefix+"jwks.endpoint.",
				"refresh.ms=60000", "retry.backoff.ms=20000", "retry.backoff.max.ms=30000")...)...))}
			token := p.token()
			p.publish("<html>")
			time.Sleep(81500 * time.Millisecond) // the fetches at 60 s and 80 s fail
			p.rotate()
			time.Sleep(28 * time.Second)
			before := causeOf(all.CheckToken(t.Context(), token, somewhere))
			time.Sleep(2 * time.Second)
			if after := causeOf(all.CheckToken(t.Context(), token, somewhere)); before != "" || after == "" {
				t.Errorf("%q: the old key's result is %q before 110 s, and %q after", prefix, before, after)
			}
		})
	}
}

func TestTheTokenRequestFollowsItsSettingsWithEachPrefix(t *testing.T) {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		if scope := r.PostFormValue("scope"); scope != "silent" {
			fmt.Fprintf(w, `{"id_token":"%s %s %s"}`, id, secret, scope)
			return
		}
		<-r.Context().Done()
	}))
	defer site.Close()
	base := []string{tokenEndpointSetting + "=" + site.URL, "sasl.jaas.config=" + OAuthBearerModule +
		" required clientId=a clientSecret=b scope=c unsecuredLoginNumberClaim_n=1;"}
	for want, lines := range map[string][]string{
		"a b c": nil,
		"x y z": prefixed(oauthPrefix, "client.credentials.client.id=x", "client.credentials.client.secret=y", "scope=z"),
		"timeout awaiting response headers": {oauthPrefix + "scope=silent", "sasl.login.read.timeout.ms=1",
			"sasl.login.connect.timeout.ms=0", "sasl.login.retry.backoff.max.ms=0"},
		urlBase64([]byte(`{"alg":"none"}`)): {loginHandlerSetting + "=" + unsecuredLoginHandler},
	} {
		for _, prefix := range settingPrefixes {
			client := must(NewNodeClient(optionsOf(slices.Concat(base, prefixed(prefix, lines...))...), OAuthBearer))
			if got := fmt.Sprint(client.tokens.token(t.Context())); !strings.Contains(got, want) {
				t.Errorf("%q%q: got %s, want %q", prefix, lines, got, want)
			}
		}
	}
}

func TestJVMOptionsApplyToTheProvidersEndpoints(t *testing.T) {
	p := newProvider(t)
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			http.ServeFile(w, r, p.path)
		} else {
			fmt.Fprintf(w, `{"access_token":%q}`, p.token())
		}
	})
	site, proxy := httptest.NewUnstartedServer(handler), httptest.NewServer(handler)
	site.Config.ErrorLog = log.New(io.Discard, "", 0)
	site.StartTLS()
	defer site.Close()
	defer proxy.Close()
	store := func(der []byte) string {
		text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		return writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), string(text))
	}
	const trust, allow = "-Djavax.net.ssl.trustStore=", " -D" + jvm.AllowedURLs + "="
	right, wrong := store(site.Certificate().Raw), store(certificateOf(p.signer()))
	proxyPort := proxy.URL[strings.LastIndexByte(proxy.URL, ':')+1:]
	for _, c := range []struct{ url, options, module, want string }{
		{site.URL, trust + right, "", ""},
		{site.URL, trust + wrong, "", "unknown authority: name its authority"},
		{site.URL, trust + right + "x", "", "name its authority"},
		{site.URL, trust + wrong, fmt.Sprintf("ssl.truststore.location=%q", right), ""},
		{site.URL, trust + right + allow + "file:/a," + site.URL, "", ""},
		{site.URL, trust + right + allow + "file:/a", "", "is not among the URLs"},
		// Without the proxy, this would be plain HTTP to a TLS port.
		{strings.Replace(site.URL, "https", "http", 1),
			"-Dhttp.proxyHost=127.0.0.1 -Dhttp.nonProxyHosts= -Dhttp.proxyPort=" + proxyPort, "", ""},
	} {
		o := optionsOf(append(p.settings(), jwksSetting+"="+c.url, tokenEndpointSetting+"="+c.url,
			oauthPrefix+"jwks.endpoint.retry.backoff.max.ms=1",
			"sasl.jaas.config="+OAuthBearerModule+" required clientId=a clientSecret=b "+c.module+";")...)
		o.JavaOptions = c.options
		s, keysErr := NewServer(t.Context(), o)
		if keysErr == nil {
			s.Close()
		}
		client, tokenErr := NewNodeClient(o, OAuthBearer)
		if tokenErr == nil {
			_, tokenErr = client.tokens.token(t.Context())
		}
		for _, err := range []error{keysErr, tokenErr} {
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s %s: got %v, want %q", c.options, c.module, err, c.want)
			}
		}
	}
}

func TestAProviderMayHaveItsHostInTheCommonName(t *testing.T) {
	p := newProvider(t)
	for name, accepted := range map[string]bool{"localhost": true, "other.test": false} {
		template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}}
		der := must(x509.CreateCertificate(rand.Reader, template, template, p.signer().Public(), p.signer()))
		site := httptest.NewUnstartedServer(http.FileServer(http.Dir(filepath.Dir(p.path))))
		site.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: p.signer()}}}
		site.Config.ErrorLog = log.New(io.Discard, "", 0)
		site.StartTLS()
		defer site.Close()
		o := optionsOf(append(p.settings(), oauthPrefix+"jwks.endpoint.retry.backoff.max.ms=1",
			jwksSetting+"="+strings.Replace(site.URL, "127.0.0.1", "localhost", 1)+"/"+filepath.Base(p.path))...)
		o.JavaOptions = "-D" + jvm.TrustStore + "=" + writeFile(t, filepath.Join(t.TempDir(), "ca.pem"),
			string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
		s, err := NewServer(t.Context(), o)
		if err == nil {
			s.Close()
		}
		if (err == nil) != accepted {
			t.Errorf("CN=%s: got %v", name, err)
		}
	}
}

func TestLoginModuleOptionsAreEnforcedOrNamed(t *testing.T) {
	p := newProvider(t)
	o, log := logged(optionsOf(append(p.settings(), "sasl.jaas.config="+OAuthBearerModule+
		` required unsecuredValidatorRequiredScope=write oauth.check.audience="hunter2" clientId=a;`)...))
	all := Servers{serverOf(t, o)}
	if !strings.Contains(log.String(), "options=[oauth.check.audience]") {
		t.Errorf("the log is\n%s", log)
	}
	for scope, want := range map[string]string{"read write": "", "read": `the token lacks the scope "write"`} {
		token := signedToken(jose.ES256, p.key, jwk{"scope": scope})
		if cause := causeOf(all.CheckToken(t.Context(), token, somewhere)); cause != want {
			t.Errorf("%s: got %q", scope, cause)
		}
	}
}
