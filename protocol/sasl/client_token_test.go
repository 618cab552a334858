package sasl

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"ottla/internal/base/jvm"
)

// scriptedCache returns a cache whose provider gives the answers of a function, and a function that
// returns the times of the requests so far.
func scriptedCache(t *testing.T, answer func(attempt int) (string, error), lines ...string) (*tokenCache, func() string) {
	var mu sync.Mutex
	var times []time.Duration
	start := time.Now()
	o, _ := logged(optionsOf(lines...))
	set := &settings{Options: o, mechanism: OAuthBearer}
	c := newTokenCache(set, func(context.Context) ([]byte, error) {
		mu.Lock()
		times = append(times, time.Since(start))
		attempt := len(times)
		mu.Unlock()
		text, err := answer(attempt)
		return []byte(text), err
	})
	t.Cleanup(c.close)
	if err := set.err(); err != nil {
		t.Fatal(err)
	}
	return c, func() string {
		synctest.Wait()
		mu.Lock()
		defer mu.Unlock()
		return fmt.Sprint(times)
	}
}

func hourToken(attempt int) (string, error) {
	return fmt.Sprintf(`{"access_token":"t%d","expires_in":3600}`, attempt), nil
}

func TestATokenIsRenewedWhenTheRefreshSettingsSay(t *testing.T) {
	for want, lines := range map[string][]string{
		"[0s 48m0s]": nil,
		"[0s 36m0s]": {"window.factor=0.6"},
		"[0s 40m0s]": {"buffer.seconds=1200"},
		"[0s 50m0s]": {"min.period.seconds=3000"},
		"[0s 54m0s]": {"window.factor=0.9", "buffer.seconds=3599"}, // no room for the buffer
	} {
		for _, prefix := range settingPrefixes {
			synctest.Test(t, func(t *testing.T) {
				c, times := scriptedCache(t, hourToken,
					prefixed(prefix+"sasl.login.refresh.", append(lines, "window.jitter=0")...)...)
				first := must(c.get(t.Context()))
				time.Sleep(59 * time.Minute)
				if second := must(c.get(t.Context())); first != "t1" || second != "t2" || times() != want {
					t.Errorf("%q%q: got %s and %s at %s, want %s", prefix, lines, first, second, times(), want)
				}
			})
		}
	}
	delays := make([]time.Duration, 100)
	for i := range delays {
		delays[i] = renewalSchedule{factor: 0.5, jitter: 0.25}.delay(time.Hour)
	}
	if low, high := slices.Min(delays), slices.Max(delays); low == high || low < 30*time.Minute || high > 45*time.Minute {
		t.Errorf("with jitter the delays are from %s to %s", low, high)
	}
}

func TestAClientAsksForNoTokenUntilItNeedsOne(t *testing.T) {
	var requests atomic.Int32
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		text, _ := hourToken(int(requests.Add(1)))
		fmt.Fprint(w, text)
	}))
	defer site.Close()
	synctest.Test(t, func(t *testing.T) {
		fetch := must(NewTokenSource("", map[string]string{tokenEndpointSetting: site.URL},
			map[string]string{"clientId": "a", "clientSecret": "b"}))
		for i, step := range []struct {
			pause time.Duration
			want  string
		}{{0, "t1"}, {40 * time.Minute, "t1"}, {15 * time.Minute, "t2"}, {24 * time.Hour, "t3"}} {
			time.Sleep(step.pause)
			if got := must(fetch(t.Context())); got != step.want {
				t.Errorf("step %d: got %s, want %s", i, got, step.want)
			}
		}
	})
}

func TestATokensLifetimeEndsWithItsExpiryClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		token := signedToken(jose.ES256, newProvider(t).key, jwk{"exp": time.Now().Unix() + 60})
		for more, want := range map[string]time.Duration{
			"": time.Minute, `,"expires_in":3600`: time.Minute, `,"expires_in":10`: 10 * time.Second,
		} {
			_, got, err := parseTokenAnswer(fmt.Appendf(nil, `{"access_token":%q%s}`, token, more))
			if err != nil || got != want {
				t.Errorf("%q: got %s, %v", more, got, err)
			}
		}
	})
}

func TestTokenRequestsAreRetriedAsTheRetrySettingsSay(t *testing.T) {
	for status, want := range map[httpStatus]string{503: "[0s 1s 3s 7s 8s]", 429: "[0s 1s 3s 7s 8s]", 401: "[0s]"} {
		synctest.Test(t, func(t *testing.T) {
			c, times := scriptedCache(t, func(int) (string, error) { return "", status },
				"sasl.login.retry.backoff.ms=1000", "sasl.login.retry.backoff.max.ms=8000")
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second) // the login gives up first
			defer cancel()
			_, err := c.get(ctx)
			time.Sleep(time.Minute)
			if err != status || times() != want {
				t.Errorf("%v: got %v after requests at %s", status, err, times())
			}
		})
	}
}

func TestATokenServesUntilItExpiresWhileTheProviderIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := scriptedCache(t, func(attempt int) (string, error) {
			if attempt > 1 {
				return "", httpStatus(503)
			}
			return hourToken(attempt)
		})
		must(c.get(t.Context()))
		time.Sleep(59 * time.Minute)
		if token, err := c.get(t.Context()); token != "t1" || err != nil {
			t.Errorf("before the expiry: got %q, %v", token, err)
		}
		time.Sleep(time.Minute)
		if token, err := c.get(t.Context()); err == nil {
			t.Errorf("after the expiry: got %q", token)
		}
	})
}

func TestASlowProvidersTokenServesTheNextLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, times := scriptedCache(t, func(attempt int) (string, error) {
			time.Sleep(8 * time.Second)
			return hourToken(attempt)
		})
		for _, want := range []string{"", "t1"} {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			if token, err := c.get(ctx); token != want || (err == nil) != (want != "") || times() != "[0s]" {
				t.Errorf("got %q, %v after requests at %s", token, err, times())
			}
			cancel()
		}
	})
}

func TestTheConnectTimeoutCoversTheTLSHandshake(t *testing.T) {
	silent := must(net.Listen("tcp", "127.0.0.1:0"))
	defer silent.Close()
	client := must(NewNodeClient(optionsOf(tokenEndpointSetting+"=https://"+silent.Addr().String(),
		"sasl.jaas.config="+OAuthBearerModule+" required clientId=a clientSecret=b;", "sasl.login.connect.timeout.ms=1",
		"sasl.login.read.timeout.ms=0", "sasl.login.retry.backoff.max.ms=0"), OAuthBearer))
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := client.tokens.token(ctx); !strings.Contains(fmt.Sprint(err), "timeout") {
		t.Errorf("got %v", err)
	}
}

// echoProvider answers with a token that is the request's form and its Basic credentials, if any.
func echoProvider(t *testing.T) string {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := r.ParseForm(); err != nil {
			t.Error(err)
		}
		if id, secret, ok := r.BasicAuth(); ok {
			r.PostForm.Set("basic", id+" "+secret)
		}
		fmt.Fprintf(w, `{"access_token":%q}`, r.PostForm.Encode())
	}))
	t.Cleanup(site.Close)
	return site.URL
}

func TestAClientEncodesItsCredentialsIfAsked(t *testing.T) {
	for encode, want := range map[string]string{"true": "a%2Fb c%2Bd", "false": "a/b c+d"} {
		fetch := must(NewTokenSource("", map[string]string{tokenEndpointSetting: echoProvider(t),
			oauthPrefix + "header.urlencode": encode}, map[string]string{"clientId": "a/b", "clientSecret": "c+d"}))
		if got := must(url.ParseQuery(must(fetch(t.Context())))).Get("basic"); got != want {
			t.Errorf("%s: got %q", encode, got)
		}
	}
}

func TestAssertionsFollowTheirSettings(t *testing.T) {
	key, dir := newProvider(t).signer(), t.TempDir()
	keyText := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))}))
	base := []string{tokenEndpointSetting + "=" + echoProvider(t), oauthPrefix + "client.credentials.client.id=node"}
	signing := prefixed(assertionPrefix, "algorithm=es256", "claim.iss=me", "claim.sub=node", "claim.aud=idp",
		"claim.exp.seconds=7", "claim.nbf.seconds=3", "claim.jti.include=true",
		"private.key.file="+writeFile(t, filepath.Join(dir, "key"), keyText),
		"template.file="+writeFile(t, filepath.Join(dir, "template"), `{"header":{"kid":"k","alg":"none"},"payload":{"n":1}}`))
	formOf := func(lines ...string) url.Values {
		client := must(NewNodeClient(optionsOf(slices.Concat(base, lines)...), OAuthBearer))
		defer client.Close()
		return must(url.ParseQuery(must(client.tokens.token(t.Context()))))
	}

	form := formOf(signing...)
	signed := must(jose.ParseSignedCompact(form.Get("client_assertion"), signatureAlgorithms))
	var c struct {
		Iss, Sub, Aud, Jti string
		Iat, Exp, Nbf, N   int64
	}
	if err := json.Unmarshal(must(signed.Verify(key.Public())), &c); err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprintln(form.Get("grant_type"), form.Get("client_id"), form.Has("client_assertion_type"), form.Has("basic"),
		signed.Signatures[0].Header.KeyID, c.Iss, c.Sub, c.Aud, c.Jti != "", c.Exp-c.Iat, c.Iat-c.Nbf, c.N)
	if want := "client_credentials node true false k me node idp true 7 3 1\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}

	file := assertionPrefix + "file=" + writeFile(t, filepath.Join(dir, "assertion"), "a.b.c\n")
	if form := formOf(append(signing, file)...); form.Get("client_assertion") != "a.b.c" {
		t.Errorf("with a file: %v", form)
	}
	form = formOf(file, oauthPrefix+"jwt.retriever.class="+bearerRetriever)
	if form.Get("assertion") != "a.b.c" || !strings.HasSuffix(form.Get("grant_type"), ":jwt-bearer") {
		t.Errorf("with the jwt-bearer grant: %v", form)
	}

	for line, want := range map[string]string{
		"algorithm=RS256": "does not fit", "private.key.file=": "an assertion needs",
		"private.key.file=" + keyText: "found PEM text", "template.file=" + dir + "/key": "template.file: invalid",
		"file=" + dir + "/missing": "no such file", "file=" + dir + "/assertion": "is not among the files",
	} {
		o := optionsOf(slices.Concat(base, signing, []string{assertionPrefix + line})...)
		if strings.Contains(want, "among") {
			o.JavaOptions = "-D" + jvm.AllowedFiles + "=" + dir + "/key"
		}
		_, err := NewNodeClient(o, OAuthBearer)
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "BEGIN") {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}

func TestAnAssertionsKeyIsOpenedWithItsPassphrase(t *testing.T) {
	for passphrase, want := range map[string]string{"key-secret": "<nil>", "hunter2": "passphrase is wrong"} {
		s := assertionSigner{keyFile: "../listener/certs/testdata/key-aes.pem", passphrase: passphrase}
		if _, err := s.readKey(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v", passphrase, err)
		}
	}
}
