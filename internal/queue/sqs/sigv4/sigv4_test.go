package sigv4

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ottla/internal/queue/sqs/api"
)

var (
	signedAt = time.Date(2026, 3, 1, 0, 5, 0, 0, time.UTC)
	body     = []byte("{}")
	accepted api.Kind
)

func signedRequest(path, secret string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "http://localhost:9080"+path, nil)
	r.Header.Set("X-Amz-Target", "AmazonSQS.ListQueues")
	Sign(r, body, "ID", secret, signedAt)
	return r
}

func check(t testing.TB, v *Verifier, r *http.Request, body []byte, secret string, now time.Time) api.Kind {
	s, err := Parse(r, now)
	if err == nil {
		err = v.Verify(s, r, body, secret)
	}
	if err == nil {
		return accepted
	}
	refusal, ok := errors.AsType[*api.Error](err)
	if !ok {
		t.Fatalf("not an error of SQS: %v", err)
	}
	return refusal.Kind
}

func TestSignaturesMadeByBotocoreAreAccepted(t *testing.T) {
	for path, signature := range map[string]string{
		"":                          "14f3ae473ae84e4ac52053e572c51da5de9114526f4e1a6a05b0f9196b673007",
		"/000000000000/jobs.fifo":   "32735ea4f895fd105a20d77c4836ef6fa65c5eb27134d588d9f666158e98decd",
		"/a%20b//c/../d/":           "c7d7fc58f363cfd912a95252717c37ceedd3c8881115dc3135033c4862aa2169",
		"/?b=2&a-b=x%20y&a=3&a=1&c": "4af5b34c698d739566a60c8640b94380c5e728d6c85285e3a3a0b8cd88a2032d",
	} {
		r := signedRequest(path, "")
		r.Header.Set("X-Note", "two   words")
		r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=ID/20260301/eu-west-1/sqs/aws4_request, "+
			"SignedHeaders=host;x-amz-date;x-amz-target;x-note, Signature="+signature)
		if got := check(t, new(Verifier), r, body, "secret", signedAt); got != accepted {
			t.Errorf("%q: %v", path, got)
		}
	}
}

func replacing(old, with string) func(*http.Request) {
	return func(r *http.Request) {
		r.Header.Set("Authorization", strings.ReplaceAll(r.Header.Get("Authorization"), old, with))
	}
}

func TestAChangedRequestIsRefused(t *testing.T) {
	setting := func(name, value string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set(name, value) }
	}
	for want, changes := range map[api.Kind]map[string]func(*http.Request){
		accepted:                  {"no spaces": replacing(", ", ","), "a proxy's header": setting("Via", "proxy")},
		api.MissingAuthentication: {"no signature": setting("Authorization", "")},
		api.SignatureDoesNotMatch: {
			"method":        func(r *http.Request) { r.Method = http.MethodPut },
			"host":          func(r *http.Request) { r.Host = "localhost:9180" },
			"path":          func(r *http.Request) { r.URL.Path = "/jobs" },
			"query":         func(r *http.Request) { r.URL.RawQuery = "a=b" },
			"second action": func(r *http.Request) { r.Header.Add("X-Amz-Target", "AmazonSQS.PurgeQueue") },
			"action":        setting("X-Amz-Target", "AmazonSQS.PurgeQueue"),
			"time":          setting(dateHeader, "20260301T000501Z"),
			"day":           replacing("20260301", "20260228"),
			"region":        replacing("us-east-1", "us-east-2"),
			"service":       replacing("/sqs/", "/s3/"),
		},
		api.IncompleteSignature: {
			"scheme":                 replacing(Algorithm, "Basic"),
			"short scope":            replacing("/us-east-1", ""),
			"long header":            replacing("ID", strings.Repeat("I", maxHeaderBytes)),
			"unsigned host":          replacing("host;", ""),
			"unsigned date":          replacing("x-amz-date;", ""),
			"unsigned action":        replacing(";x-amz-target", ""),
			"unsigned body":          setting("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD"),
			"repeated header":        replacing("host;", "host;host;"),
			"repeated in upper case": replacing("host;", "Host;host;"),
			"no date":                setting(dateHeader, ""),
		},
	} {
		for name, change := range changes {
			r := signedRequest("/", "secret")
			change(r)
			if got := check(t, new(Verifier), r, body, "secret", signedAt); got != want {
				t.Errorf("%s: got %v, want %v", name, got, want)
			}
		}
	}
}

func TestASignatureHoldsForOneBodyAndSecretWithinTheClockSkew(t *testing.T) {
	var v Verifier // later cases find the signing key cached
	for _, c := range []struct {
		body, secret string
		age          time.Duration
		want         api.Kind
	}{
		{"{}", "secret", 15 * time.Minute, accepted},
		{"{}", "secret", -15 * time.Minute, accepted},
		{"{}", "secret", 15*time.Minute + time.Second, api.SignatureDoesNotMatch},
		{"{}", "secret", -15*time.Minute - time.Second, api.SignatureDoesNotMatch},
		{"{ }", "secret", 0, api.SignatureDoesNotMatch},
		{"{}", "another", 0, api.SignatureDoesNotMatch},
	} {
		if got := check(t, &v, signedRequest("/", "secret"), []byte(c.body), c.secret, signedAt.Add(c.age)); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestTheCacheOfSigningKeysIsBounded(t *testing.T) {
	var v Verifier
	for i := range maxSigningKeys + 1 {
		secret := fmt.Sprint(i)
		got := check(t, &v, signedRequest("/", secret), body, secret, signedAt)
		if got != accepted || len(v.keys) > maxSigningKeys {
			t.Fatalf("%v, with %d keys", got, len(v.keys))
		}
	}
}

func TestRegionIsSafeInAnARN(t *testing.T) {
	for region, want := range map[string]string{
		"eu-west-1": "eu-west-1", "": defaultRegion, "a:b": defaultRegion, strings.Repeat("a", 65): defaultRegion,
	} {
		r := signedRequest("/", "secret")
		replacing(defaultRegion, region)(r)
		if got := Region(r); got != want {
			t.Errorf("%q: got %q", region, got)
		}
	}
}

func FuzzNoHeaderPassesWithoutTheSecret(f *testing.F) {
	f.Add(signedRequest("/", "another").Header.Get("Authorization"), formatDate(signedAt))
	f.Fuzz(func(t *testing.T, authorization, date string) {
		r := signedRequest("/", "another")
		r.Header.Set("Authorization", authorization)
		r.Header.Set(dateHeader, date)
		if check(t, new(Verifier), r, body, "secret", signedAt) == accepted {
			t.Fatal("accepted")
		}
	})
}

func BenchmarkVerify(b *testing.B) {
	v, r := new(Verifier), signedRequest("/", "secret")
	b.ReportAllocs()
	for b.Loop() {
		if got := check(b, v, r, body, "secret", signedAt); got != accepted {
			b.Fatal(got)
		}
	}
}
