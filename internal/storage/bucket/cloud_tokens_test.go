package bucket_test

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket"
)

const tokenHost = "127.0.0.1:9001"

// issuer is a token service, and a store that takes only its latest token.
type issuer struct {
	scheme, credentials string
	accepts             func(*http.Request) bool
	cached              bool // most of each token's life has passed

	issued, revoked atomic.Int32 // the number of the latest token of each kind
	down            atomic.Bool
}

func (i *issuer) open(t *testing.T) bucket.Bucket {
	c := cloudMock(t, i.scheme, func(w http.ResponseWriter, r *http.Request) {
		if r.Host == tokenHost {
			i.issue(w, r)
			return
		}
		io.Copy(io.Discard, r.Body)
		latest := i.issued.Load()
		w.Header().Set("ETag", "1")
		switch token := r.Header.Get("Authorization"); {
		case token != fmt.Sprint("Bearer ", secret, latest) || latest <= i.revoked.Load():
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprintf(w, "<Error><Code>Invalid</Code><Message>%s</Message></Error>", token)
		case i.scheme == "az":
			w.WriteHeader(http.StatusCreated)
		case r.Header.Get("X-Goog-Hash") != "crc32c=4waSgw==": // CRC32C's check value, 0xE3069283
			t.Errorf("wrong checksum in %v", r.Header)
		}
	})
	c.Credentials, c.AccessKey, c.SecretKey = i.credentials, "", ""
	return open(t, c)
}

func (i *issuer) issue(w http.ResponseWriter, r *http.Request) {
	if !i.accepts(r) || i.down.Load() {
		http.Error(w, "no such identity: "+r.Form.Encode(), http.StatusBadRequest)
		return
	}
	seconds := "3600"
	if r.Header.Get("Metadata") != "" {
		seconds = `"3600"`
	}
	if i.cached {
		seconds = fmt.Sprintf(`"86400", "expires_on": "%d"`, time.Now().Add(time.Hour).Unix())
	}
	fmt.Fprintf(w, `{"access_token": "%s%d", "expires_in": %s}`, secret, i.issued.Add(1), seconds)
}

// check follows the tokens through renewal, revocation and an outage. It calls rotate after the first one.
func (i *issuer) check(t *testing.T, rotate func()) {
	synctest.Test(t, func(t *testing.T) {
		b := i.open(t)
		upload := func() error { return bucket.PutBytes(t.Context(), b, "key", []byte("123456789")) }
		wantTokens := func(when string, want int32) {
			if err := upload(); err != nil || i.issued.Load() != want {
				t.Fatalf("%s: %v, with %d tokens instead of %d", when, err, i.issued.Load(), want)
			}
		}
		wantTokens("at first", 1)
		rotate()
		wantTokens("while fresh", 1)
		time.Sleep(31 * time.Minute)
		wantTokens("halfway to the expiry", 2)
		time.Sleep(time.Minute)
		i.revoked.Store(2)
		wantTokens("after a revocation", 3)
		i.down.Store(true)
		time.Sleep(31 * time.Minute)
		wantTokens("in an outage", 3)
		time.Sleep(31 * time.Minute)
		wantCause(t, upload(), "HTTP 400: no such identity")
		i.down.Store(false)
		time.Sleep(time.Second)
		wantTokens("after the outage", 4)
		i.revoked.Store(100)
		wantCause(t, upload(), "rejects the token of ottla.storage.credentials="+i.credentials)
	})
}

func isForEntra(r *http.Request) bool {
	return r.URL.Path == "/tenant/oauth2/v2.0/token" && r.PostFormValue("client_id") == "client" &&
		r.PostFormValue("grant_type") == "client_credentials" &&
		r.PostFormValue("scope") == "https://storage.azure.com/.default"
}

func TestAzureWorkloadIdentityFollowsItsRotatedFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	var version atomic.Int32
	rotate := func() { must(t, os.WriteFile(file, fmt.Append(nil, secret, version.Add(1), "\n"), 0o600)) }
	rotate()
	setCloudEnvironment(t, "AZURE_TENANT_ID=tenant", "AZURE_CLIENT_ID=client", "AZURE_FEDERATED_TOKEN_FILE="+file,
		"AZURE_STORAGE_KEY="+azureKey)
	i := issuer{scheme: "az", credentials: "instance", accepts: func(r *http.Request) bool {
		return isForEntra(r) && r.PostFormValue("client_assertion") == fmt.Sprint(secret, version.Load()) &&
			r.PostFormValue("client_assertion_type") == "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"
	}}
	i.check(t, rotate)
}

func TestAzureServicePrincipal(t *testing.T) {
	setCloudEnvironment(t, "AZURE_TENANT_ID=tenant", "AZURE_CLIENT_ID=client", "AZURE_CLIENT_SECRET="+secret+"+\n")
	i := issuer{scheme: "az", credentials: "environment", accepts: func(r *http.Request) bool {
		return isForEntra(r) && r.PostFormValue("client_secret") == secret+"+"
	}}
	i.check(t, func() {})
}

func TestAzureManagedIdentity(t *testing.T) {
	setCloudEnvironment(t, "AZURE_CLIENT_ID=client")
	i := issuer{scheme: "az", credentials: "instance", accepts: func(r *http.Request) bool {
		return r.URL.Path == "/metadata/identity/oauth2/token" && r.Header.Get("Metadata") == "true" &&
			r.FormValue("client_id") == "client" && r.FormValue("resource") == "https://storage.azure.com/"
	}}
	i.check(t, func() {})
}

func TestACachedAzureTokenIsRenewedBeforeItExpires(t *testing.T) {
	setCloudEnvironment(t)
	i := issuer{scheme: "az", credentials: "instance", cached: true, accepts: func(*http.Request) bool { return true }}
	i.check(t, func() {})
}

func TestARejectedTokenIsReplacedAfterAFailedOrCanceledFetch(t *testing.T) {
	setCloudEnvironment(t)
	for _, canceled := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var fetches atomic.Int32
			i := issuer{scheme: "az", credentials: "instance", accepts: func(*http.Request) bool {
				fails := fetches.Add(1) == 2
				if fails && canceled {
					cancel()
				}
				return !fails
			}}
			b := i.open(t)
			must(t, put(t, b))
			i.revoked.Store(1)
			if canceled {
				wantCause(t, bucket.PutBytes(ctx, b, "key", nil), "rejects the token")
			}
			must(t, put(t, b))
		})
	}
}

func TestGoogleWorkloadIdentity(t *testing.T) {
	setCloudEnvironment(t, "GOOGLE_APPLICATION_CREDENTIALS=unused")
	i := issuer{scheme: "gs", credentials: "instance", accepts: func(r *http.Request) bool {
		return r.URL.Path == "/computeMetadata/v1/instance/service-accounts/default/token" &&
			r.Header.Get("Metadata-Flavor") == "Google"
	}}
	i.check(t, func() {})
}

func TestGoogleKeyFile(t *testing.T) {
	const email, tokenURL = "broker@project.test", "http://" + tokenHost + "/token"
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	file := filepath.Join(t.TempDir(), "key.json")
	write := func(kind string, key []byte) {
		const format = `{"type": %q, "private_key": %q, "client_email": %q, "token_uri": %q}`
		must(t, os.WriteFile(file, fmt.Appendf(nil, format, kind, key, email, tokenURL), 0o600))
	}
	setCloudEnvironment(t, "GOOGLE_APPLICATION_CREDENTIALS="+file)
	i := issuer{scheme: "gs", credentials: "environment", accepts: func(r *http.Request) bool {
		parts := strings.Split(r.PostFormValue("assertion"), ".")
		payload, _ := base64.RawURLEncoding.DecodeString(parts[1]) // a failure shows below
		signature, _ := base64.RawURLEncoding.DecodeString(parts[2])
		digest := sha256.Sum256([]byte(parts[0] + "." + parts[1]))
		var claims struct {
			Iss, Aud string
			Iat, Exp int64
		}
		return rsa.VerifyPKCS1v15(&key.PublicKey, crypto.SHA256, digest[:], signature) == nil &&
			json.Unmarshal(payload, &claims) == nil && claims.Iss == email &&
			claims.Aud == "https://oauth2.googleapis.com/token" &&
			claims.Exp > time.Now().Unix() && claims.Exp-claims.Iat <= 3600
	}}
	synctest.Test(t, func(t *testing.T) {
		b := i.open(t)
		wantCause(t, put(t, b), "no such file")
		write("external_account", nil)
		wantCause(t, put(t, b), `"external_account", but only service_account`)
		write("service_account", []byte(secret))
		wantCause(t, put(t, b), "private_key")
	})
	write("service_account", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	i.check(t, func() {})
}
