package external

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"ottla/internal/storage/bucket"
)

var awsStore = bucket.Config{URL: "s3://store", Region: "eu-west-1", AccessKey: "id", SecretKey: "key"}

// isSigned verifies SigV4 from the bytes that have arrived, without the signer's library.
func isSigned(r *http.Request, service string) bool {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	path, query, _ := strings.Cut(r.RequestURI, "?")
	const names = "accept;content-type;host;x-amz-content-sha256;x-amz-date;x-amz-security-token"
	r.Header.Set("Host", r.Host)
	canonical := []string{r.Method, strings.ReplaceAll(url.QueryEscape(path), "%2F", "/"), query}
	for name := range strings.SplitSeq(names, ";") {
		canonical = append(canonical, name+":"+r.Header.Get(name))
	}
	hash := sha256.Sum256(fmt.Appendf(nil, "%s\n\n%s\n%x", strings.Join(canonical, "\n"), names, sha256.Sum256(body)))
	date := r.Header.Get("X-Amz-Date")
	scope := fmt.Sprintf("%.8s/eu-west-1/%s/aws4_request", date, service)
	sum := []byte("AWS4key")
	for _, part := range append(strings.Split(scope, "/"), fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, scope, hash)) {
		mac := hmac.New(sha256.New, sum)
		mac.Write([]byte(part))
		sum = mac.Sum(nil)
	}
	want := fmt.Sprintf("AWS4-HMAC-SHA256 Credential=id/%s, SignedHeaders=%s, Signature=%x", scope, names, sum)
	return r.Header.Get("Authorization") == want
}

// newAWSFake has fixed credentials in the environment, because only those have a session token.
func newAWSFake(t *testing.T, service, prefix, secretKey string) *fake {
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", secretKey)
	t.Setenv("AWS_SESSION_TOKEN", "s3cret")
	store := bucket.Config{URL: awsStore.URL, Region: awsStore.Region, Credentials: "environment"}
	f, tables := &fake{T: t, onCommit: func() {}}, "/v1/"+prefix+"/namespaces/ottla/tables"
	settings := Config{SigningName: service, Warehouse: "arn:a/b", Store: store}
	f.client = connect(t, settings, func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		defer f.mu.Unlock()
		switch route := r.Method + " " + r.RequestURI; {
		case !isSigned(r, service):
			http.Error(w, `{"message":"wrong signature for s3cret"}`, http.StatusForbidden)
			return
		case route == "GET /v1/config?warehouse=arn%3Aa%2Fb":
		case route == "POST "+tables:
			f.create(r)
		case f.table == nil:
			w.WriteHeader(http.StatusNotFound)
		case route == "POST "+tables+"/t":
			w.WriteHeader(f.commit(r))
		case route == fmt.Sprint("DELETE ", tables, "/t?purgeRequested=", service == "s3tables"):
			f.table = nil
		case route != "GET "+tables+"/t":
			t.Errorf("unexpected request %s", route)
		}
		f.check(json.NewEncoder(w).Encode(object{"metadata": f.table, "defaults": object{"prefix": prefix}}))
	})
	return f
}

func TestRequestsToAWSAreSigned(t *testing.T) {
	for _, c := range []struct {
		service, prefix string
		want            error
	}{
		{"glue", "catalogs/111122223333:lake", nil},
		{"s3tables", "arn%3Aaws%3As3tables%3Aeu-west-1%3A111122223333%3Abucket%2Flake", ErrMisplaced},
	} {
		f := newAWSFake(t, c.service, c.prefix, "key")
		if err := f.publish(versionAt(home, 3)); !errors.Is(err, c.want) {
			t.Fatalf("%s: got %v, want %v", c.service, err, c.want)
		}
		f.expect("3/20: 2/10 3/20")
		if err := f.client.Remove(t.Context(), "ottla", "t", "ours"); err != nil || f.table != nil {
			t.Errorf("%s keeps the copy: %v", c.service, err)
		}
		expectError(t, newAWSFake(t, c.service, c.prefix, "mistyped").publish(version(1)), "wrong signature for [hidden]")
	}
}

// No request is sent.
func TestAmazonsURLsNameTheServiceAndTheRegion(t *testing.T) {
	for host, want := range map[string]string{
		"glue.us-east-2.amazonaws.com":                 "/us-east-2/glue/",
		"vpce-1.s3tables.us-west-2.vpce.amazonaws.com": "/us-west-2/s3tables/",
		"glue.us-east-2.amazonaws.com.invalid":         "",
	} {
		c, err := New(Config{URL: "https://" + host + "/iceberg", Warehouse: "w", Store: awsStore})
		if err != nil {
			t.Fatal(err)
		}
		req, err := c.newRequest(t.Context(), http.MethodGet, c.root, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := req.Header.Get("Authorization"); !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%s gets %q, want %q", host, got, want)
		}
	}
}

func TestContradictorySigningSettingsAreRefused(t *testing.T) {
	for want, c := range map[string]Config{
		"not the service":  {URL: "https://glue.us-east-2.amazonaws.com/iceberg", SigningName: "s3tables"},
		"glue or s3tables": {URL: "http://host", SigningName: "s3"},
		"catalog.token":    {URL: "http://host", SigningName: "glue", Token: "s3cret"},
		"ARN":              {URL: "http://host", SigningName: "s3tables"},
		"must be s3://":    {URL: "http://host", SigningName: "glue"},
	} {
		_, err := New(c)
		expectError(t, err, want)
	}
}
